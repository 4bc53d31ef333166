"""Uses one recipe of each kind below /kazoo. Each line of input makes it take a step."""
import sys
from threading import Event, Thread

from kazoo.client import KazooClient


def wait_in(call, *args):
    Thread(target=call, args=args, daemon=True).start()


client = KazooClient(sys.argv[1], timeout=120)
client.start(timeout=120)
leads, resigns = Event(), Event()
wait_in(client.Election("/kazoo/election", "first").run, lambda: leads.set() or resigns.wait())
leads.wait()
wait_in(client.Election("/kazoo/election", "second").run, Event().wait)
client.Lock("/kazoo/mutex").acquire()
wait_in(client.Lock("/kazoo/mutex").acquire)
client.ReadLock("/kazoo/shared").acquire()
wait_in(client.WriteLock("/kazoo/shared").acquire)
client.Semaphore("/kazoo/semaphore").acquire()
wait_in(client.Semaphore("/kazoo/semaphore").acquire)
counter = client.Counter("/kazoo/counter")
counter += 42
client.Barrier("/kazoo/barrier").create()
wait_in(client.DoubleBarrier("/kazoo/step", 2).enter)
jobs = client.LockingQueue("/kazoo/jobs")
jobs.put(b"job")
jobs.get()
queue = client.Queue("/kazoo/queue")
queue.put(b"item")

sys.stdin.readline()
resigns.set()
for _ in range(2):
    queue.put(b"item")
sys.stdin.readline()
for _ in range(3):
    queue.get()
sys.stdin.readline()
