cryptkey: 775tRIe37Kk0jF3el60WLGB4HHkBfIdylQey7E+kqIA=!Qwt4dMiGTD/o/kqJ!EznSUazVo+3isHMwhedzz+i7iqXGPFZv7QK7zUPybWs=!PMT8ttX7T323qJ6if3ptAA==!Ag==
