<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>collective</short>
  <description>The management servers of a cluster act as one. Members, nodes and remote commands use port 13001; the built-in etcd uses 13002 and 13003, which only members should reach. VRRP is for keepalived.</description>
  <port protocol="tcp" port="13001"/>
  <port protocol="tcp" port="13002"/>
  <port protocol="tcp" port="13003"/>
  <protocol value="vrrp"/>
</service>
