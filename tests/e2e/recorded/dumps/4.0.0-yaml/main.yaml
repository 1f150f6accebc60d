nodegroups:
  dyn:
    noderange:
      value: n1-n2
    nodes:
    - n3
  everything:
    dns.domain:
      value: example.com
    nodes:
    - _spare
    - n1
    - n2
    - n3
    - sw:1
    - sw_1
    - z1
  gpu+ib:
    info.note:
      value: from a group with an odd name
    net.ib0:1.ipv4_address:
      expression: 10.1.0.{n1}
    nodes:
    - n2
  rack1:
    console.method:
      value: telnet
    crypted.rootpassword:
      hashvalue: $1$saltsalt$qjXMvbEw8oaL.CzflDtaK/
    deployment.client_ip:
      value: 10.0.0.1
    deployment.lock:
      value: locked
    hardwaremanagement.manager:
      expression: '{node}-bmc'
    location.rack:
      value: '1'
    nodes:
    - n1
    - n2
    - n3
    secret.hardwaremanagementpassword:
      cryptvalue: vGUzV3Gsm/9DCSKa!mcxR2FDLKmLyfOeN!n3pOdlcdY3qqQrxuG6mJDw==!Ag==
  spare:
    deployment.lock:
      value: unlocked
    groups:
    - rack1
    nodes:
    - n2
  unparsed:
    noderange:
      value: n[1-
    nodes: []
nodes:
  _spare:
    crypted.grubpassword:
      grubhashvalue: grub.pbkdf2.sha512.10000.DCAA08B5ED729DD9E973D76FAC40E467F63951F8977C6901A127D4044E8DC3825EA88330675C64ACB4887863EB4969A745F4BC7DEB8C3C34A5FE36813D26A6CD.377DB8792BE519101C571F0119A3793C8E07748D086FC06356143A59F345106C696360815E773D752C7038E5C1A5A0093F9FDED474ED63488A35FAC4376BE922
      hashvalue: $6$JhjuI8eyUB9LqAkz$oNlPn.Pc2/dK35eU6B5xnxup3Nwrja7dAIDDUQ5dFvgRNba2GdbcprtMRGg65ht4RZkv38qqUwcVeLJrw2Jsv/
    crypted.rootpassword: {}
    groups:
    - everything
    id.index:
      value: 7
  n1:
    deployment.client_ip:
      value: null
    groups:
    - rack1
    - everything
    id.index:
      value: 1
    info.note:
      value: "literal {braces} and \U0001F600"
    location.row:
      broken: nosuch is not a valid attribute name
      expression: '{nosuch}'
    location.u:
      expression: '{n1*2}'
      value: '2'
    net.switch:
      value: sw:1
    secret.ipmikg:
      cryptvalue: p1QL43B8aqFqBkdD!eB30uNYamTiI!KwEyjLCbqLZSxlpF5/eIfQ==!Ag==
    type:
      value: generic
  n2:
    custom.:
      value: no name
    custom.a b:
      value: '1'
    custom.a_b:
      value: '2'
    custom.flag:
      value: true
    "custom.gr\xF6\xDFe":
      value: XL
    custom.list:
    - a
    - b
    custom.nan:
      value: .nan
    custom.nul:
      value: "a\0b"
    custom.number:
      value: 1.5
    groups:
    - spare
    - rack1
    - gpu+ib
    - everything
    id.index:
      value: 2
    info.note:
      value: "from a file of Windows\r"
  n3:
    _expressionkeys:
    - custom.logging
    console.logging:
      expression: '{custom.logging}'
      value: none
    crypted.rootpassword:
      hashvalue: '!'
    custom.logging:
      value: none
    custom.nodesecret.token:
      cryptvalue: bNPkCXZs3OhtqhO5!KlUZm9T4JYBV/k2CHkfLK3tpIw==!iQEqvb9HVeZIaxX34kjynw==!Ag==
    deployment.client_ip:
      value: 10.0.0.3
    deployment.lock:
      value: autolock
    groups:
    - rack1
    - rack1
    - gone
    - dyn
    - everything
    id.index:
      value: 3
    secret.hardwaremanagementpassword:
      cryptvalue: IOIdyA0Qr/3CTPSt!Yqd8HqyZTJaKsg==!ow2NzcCA9kYp+o3lnqYjeg==!Ag==
    secret.hardwaremanagementuser:
      cryptvalue: khuWQD5qL8yQmRE3!!mH+fWzPRvyB4yzrvWpSCkg==!Ag==
  sw:1:
    groups:
    - everything
    hardwaremanagement.method:
      value: cnos
    id.index:
      value: 4
    type:
      value: switch
  sw_1:
    groups:
    - everything
    id.index:
      value: 1
    secret.former:
      cryptvalue: 63toSAhadnAtuaig!7zBbZgsG!jMiMB8walRNrdxDiY8QdSg==!Ag==
    secret.snmpcommunity:
      cryptvalue: GqLWHDer6zwlPdyp!zI4Ipg==!o1Tr6kT1FdRMG1HXlu3B7Q==!Ag==
    virtualization.host:
      value: kvm1
  z1:
    custom.object:
      a:
        b: 1
    groups:
    - everything
    id.index:
      value: 6
usergroups:
  CORP/hpc users:
    role: Monitor
  CORP\hpc-admins:
    role: Operator
users:
  alice:
    cryptpass: K5ERKRSgBp0=!DU6on01gTAJ2lD0k2Kn8VYTUKbt65M/6s0AdNdUV9Cg=
    e mail: a@b
    id: '2720947043'
    role: RackAdmin
  "j\xFCrgen":
    authenticators:
      challenges: null
      credentials:
        id: AAAA
        signature_count: 3
    id: '3383763479'
    role: Stub
    webauthid: AAAA
