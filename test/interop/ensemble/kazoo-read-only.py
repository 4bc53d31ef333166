"""Reads from a read-only server, and creates an ephemeral znode once that server has a quorum."""
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import NotReadOnlyCallError

client = KazooClient(sys.argv[1], timeout=60, read_only=True, connection_retry={"max_tries": -1, "max_delay": 0.2})
client.start(timeout=120)
try:
    client.create("/kazoo")
except NotReadOnlyCallError:
    print(client.client_state, client.get_children("/"), flush=True)
while client.client_state != "CONNECTED":
    time.sleep(0.05)
print(client.retry(client.create, "/kazoo", ephemeral=True), flush=True)
client.stop()
