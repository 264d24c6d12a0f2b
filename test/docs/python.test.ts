/** The Python of docs/clients.md and examples/python: on a node, and through a sidecar before a cluster of three. */
// Needs real time.
import { expect } from "bun:test";
import { join } from "node:path";
import { hutch, withCluster, withNode } from "../harness/node-process.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { required } from "../harness/prerequisites.ts";
import { startSidecar } from "../harness/sidecar-process.ts";
import { lacking, testUnless } from "../harness/skips.ts";

const RECIPES = pageText("examples/python/recipes.py");
const GUIDE = blocksOf(pageText("docs/clients.md"))
  .filter(({ language }) => language === "python")
  .flatMap(({ lines }) => lines)
  .join("\n");

/** What the recipes do over time. Each watch ends at its first marker after `ready`, so the next one has to resume. */
const OVER_TIME = `
import requests, threading, time
from recipes import *

def until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)

# The lock has a TTL that a slow machine cannot miss, and renews it at once instead of after 100 s.
wait = threading.Event.wait
threading.Event.wait = lambda event, timeout=None: wait(event, 0.1 if timeout == 100 else timeout)
lock = Lock("t", "long", 300)
assert lock.acquire()
first = lock.etag
until(lambda: lock.etag != first)
assert lock.is_held() and not Lock("t", "long").acquire()

session = log_in("t", "ann")
key = f"t/sessions/{session}"
call("PUT", "state", key, {"X-TTL": "60"}, json={"user": "ann", "generation": 0})
expiry = lambda: call("GET", "state", key).headers["X-Expires-At"]
before = expiry()
assert user_of("t", session) == "ann" and expiry() > before
assert user_of("t", "x" * 300) is None

# Requests that are still running save 20 sessions before, during and after the logout.
ids = [log_in("t", "bob") for _ in range(20)]
rounds, stopped = [0] * 4, threading.Event()
def keep_saving(at):
    keys = [f"t/sessions/{each}" for each in ids[at::4]]
    loaded = {key: call("GET", "state", key).json() for key in keys}
    while not stopped.is_set():
        for key in keys:
            call("PUT", "state", key, {"X-TTL": SESSION_TTL}, json={**loaded[key], "round": rounds[at]})
        rounds[at] += 1
savers = [threading.Thread(target=keep_saving, args=[at], daemon=True) for at in range(4)]
for saver in savers:
    saver.start()
until(lambda: min(rounds) > 0)
assert user_of("t", ids[0]) == "bob"
log_out_everywhere("t", "bob")
begun = list(rounds)
until(lambda: all(now > then + 1 for now, then in zip(rounds, begun)))
stopped.set()
for saver in savers:
    saver.join()
assert [user_of("t", each) for each in ids] == [None] * 20
assert user_of("t", session) == "ann" and user_of("t", log_in("t", "bob")) == "bob"

call("DELETE", "state", lock.key)
other = Lock("t", "long")
assert other.acquire() and other.fencing_token > lock.fencing_token
set_flag("t", "a", 1)
lines = requests.Response.iter_lines
starts = []
def until_ready(response, **options):
    starts.append(response.request.url)
    is_ready = False
    for line in lines(response, **options):
        yield line
        if is_ready and line.startswith(b'{"id"'):
            return
        is_ready = is_ready or b'"ready"' in line
requests.Response.iter_lines = until_ready
flags = Flags("t")
until(lambda: flags.values == {"a": 1} and flags.since != "0")
set_flag("t", "b", 2)
call("DELETE", "state", "t/flags/a")
until(lambda: flags.values == {"b": 2} and len(starts) > 1)
assert "since=0&" in starts[0] and "since=0&" not in starts[1]

until(lambda: not lock.is_held())
lock.release()
assert not Lock("t", "long").acquire()
print("done")  # done
`;

/** A comment behind a `print` says what it prints. */
async function expectWhatItSays(program: string, url: string): Promise<void> {
  const said = [...program.matchAll(/^ *print\(.*  # (.+)$/gm)].map(([, line]) => line);
  const code = program.replace("http://127.0.0.1:7001", url);
  const child = Bun.spawn([required("python3-requests"), "-B", "-c", code], {
    cwd: join(ROOT, "examples/python"),
    stderr: "pipe",
    env: { ...process.env, no_proxy: "127.0.0.1", HUTCH_URL: url },
  });
  const [out, error] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect([await child.exited, error]).toEqual([0, ""]);
  expect(out.trim().split("\n")).toEqual(said);
}

/** A cache evicts what was written in the first seconds of its cluster, so a count may begin again. */
const withoutLimit = (program: string) => program.replace(/.*print\(\[is_allowed.*\n/, "");
const CARTS = pageText("examples/python/carts.py");

async function createBuckets(url: string): Promise<void> {
  for (const command of RECIPES.match(/(?<=^ +hutch )buckets set .*/gm)!)
    expect((await hutch([...command.split(" "), "--url", url])).exitCode).toBe(0);
}

const testWithPython = testUnless(lacking("python3-requests"));

testWithPython("the programs print what they say on one node", () =>
  withNode(async ({ url }) => {
    await createBuckets(url);
    const patient = RECIPES.replace("timeout=0.5", "timeout=15");
    await Promise.all(
      [GUIDE, CARTS, patient, OVER_TIME].map((each) => expectWhatItSays(each, url)),
    );
  }),
);

testWithPython("they print the same through a sidecar, also after a node has died", () =>
  withCluster(3, async (cluster) => {
    await createBuckets(cluster.url(0));
    await using sidecar = await startSidecar(cluster.urls);
    await expectWhatItSays(withoutLimit(RECIPES), sidecar.url);
    await cluster.kill(0);
    await Promise.all([GUIDE, CARTS].map((each) => expectWhatItSays(each, sidecar.url)));
  }),
);

/** Its server refuses connections until the program has met that, and then closes each without a response. */
const RESTARTING = `
import socket, threading, urllib3
server, seen = socket.socket(), []
server.bind(("127.0.0.1", 0))
def serve():
    while True:
        with server.accept()[0] as connection:
            seen.append(connection.recv(65536).split()[0].decode())
def start(*_):
    server.listen()
    threading.Thread(target=serve, daemon=True).start()
urllib3.Retry.sleep = start
HUTCH = f"http://127.0.0.1:{server.getsockname()[1]}"
try:
    SEND
except requests.ConnectionError:
    print(seen)  # ['PUT']
`;

testWithPython("they retry a refused connection, and no request that was sent", async () => {
  const programs = [
    [GUIDE.split("\nprint(")[0], "http.put(HUTCH)"],
    [CARTS.split("\nif __name__")[0], 'call("PUT", "b", "k")'],
    [RECIPES.split("\nif __name__")[0], 'call("PUT", "b", "k")'],
  ].map(([program, send]) => program + RESTARTING.replace("SEND", send!));
  await Promise.all(programs.map((program) => expectWhatItSays(program, "")));
});
