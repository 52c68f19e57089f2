"""redis-py in Sentinel mode; see ../counters.sh."""
import os
import time

import redis
from redis.sentinel import Sentinel

addresses = [address.split(":") for address in os.environ["SENTINELS"].split(",")]
tls = {"ssl": True, "ssl_ca_certs": os.environ["CA"],
       "ssl_check_hostname": True} if "CA" in os.environ else {}
sentinel = Sentinel([(host, int(port)) for host, port in addresses], sentinel_kwargs=tls)
master = sentinel.master_for("mymaster", password=os.environ.get("TOKEN"), **tls)
while True:
    try:
        print(master.incr(os.environ["KEY"]), flush=True)
    except redis.ConnectionError as error:
        print(error, flush=True)
    time.sleep(0.005)
