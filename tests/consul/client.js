// The client `consul` of npm, used as its documentation shows: `node client.js HOST PORT`. Run by clients_test.py.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const Consul = require("consul");

const consul = new Consul({ host: process.argv[2], port: Number(process.argv[3]) });

async function keys() {
  const bytes = Buffer.from([0, 255, 10]);
  assert.equal(await consul.kv.get("js/a b"), undefined);
  assert.equal(await consul.kv.set({ key: "js/a b", value: bytes, flags: 7, cas: 0 }), true);
  assert.ok(!(await consul.kv.set({ key: "js/a b", value: "late", cas: 0 })));
  assert.deepEqual((await consul.kv.get({ key: "js/a b", buffer: true })).Value, bytes);
  const done = await consul.transaction.create([{ KV: { Verb: "set", Key: "js/c/d", Value: btoa("x") } }, { KV: { Verb: "get", Key: "js/a b" } }]);
  assert.deepEqual(done.Results.map((result) => result.KV.Flags), [0, 7]);
  assert.deepEqual(await consul.kv.keys({ key: "js/", separator: "/" }), ["js/a b", "js/c/"]);
}

async function locks() {
  const [ann, bob] = [await consul.session.create({ ttl: "1h", lockdelay: "0s" }), await consul.session.create()];
  const acquire = (session) => consul.kv.set({ key: "js/lock", value: "mine", acquire: session.ID });
  assert.deepEqual([await acquire(ann), await acquire(bob)].map(Boolean), [true, false]);
  assert.equal((await consul.session.renew(ann.ID))[0].TTL, "1h");
  await consul.session.destroy(ann.ID);
  assert.equal(await acquire(bob), true);
}

async function services() {
  await consul.agent.service.register({ name: "js", port: 80, check: { ttl: "1h" } });
  const watch = consul.watch({ method: consul.health.service, options: { service: "js", passing: true } });
  assert.deepEqual((await once(watch, "change"))[0], []);
  const [[healthy]] = await Promise.all([once(watch, "change"), consul.agent.check.pass("service:js")]);
  assert.deepEqual(healthy.map((instance) => instance.Service.Port), [80]);
  watch.end();
  const query = await consul.query.create({ name: "js", service: { service: "js" } });
  assert.equal((await consul.query.execute(query.ID)).Nodes.length, 1);
  assert.deepEqual(await consul.status.peers(), [await consul.status.leader()]);
}

keys().then(locks).then(services).then(() => process.exit(0));
