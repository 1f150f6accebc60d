"""confluent_4_site.py FOLDER MASTER_KEY: has confluent 4 store what version 3 lacks, and dump it. Prints the secret of
the API key, and a token that it has signed. record_0_9_0.py runs this with an empty /etc/confluent."""

import asyncio
import base64
import json
import os
import sys

from confluent import apikey
from confluent.config import configmanager

GROUP = {
    "net.lease_time": "7200",
    "snmp.authprotocol": "sha256",
    "secret.initialhardwaremanagementuser": "USERID",
    "secret.initialhardwaremanagementpassword": "from the factory",
    "secret.adminuser": "admin",
}
NODE = {
    "net.lease_time": "3600",
    "net.bmc.lease_time": {"expression": "{n1}00"},
    "snmp.authprotocol": "md5",
    "snmp.privacyprotocol": "aes256",
    "secret.initialhardwaremanagementpassword": "on the label",
    "secret.adminpassword": "of the admin",
    "custom.ticket": "the site's own",
}


async def main(folder, master_key):
    configmanager.set_global("master_privacy_key", {"unencryptedvalue": base64.b64decode(master_key)})
    configmanager.init_masterkey()
    database = configmanager.ConfigManager(None)
    await database.add_group_attributes({"modern": GROUP})
    await database.add_node_attributes({"modern1": {"groups": ["modern"], **NODE}, "modern2": {"groups": ["modern"]}})
    await database.create_user("erin", role="Administrator")
    _, answer = await apikey.handle_api_request("/sessions/current/apikey/create", "erin", database, None, "create")
    secret = database.get_user("erin", decrypt=True)["secret.apikey"]["value"]
    configmanager.ConfigManager.wait_for_sync(True)
    await configmanager.dump_db_to_directory(folder, None)
    print(json.dumps({"user": "erin", "secret": secret.decode(), "token": answer["jws"]}))


if __name__ == "__main__":
    assert not os.listdir("/etc/confluent"), "this would change the database of an installed confluent"
    configmanager.init()
    asyncio.run(main(*sys.argv[1:]))
