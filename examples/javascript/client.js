// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the recipe.
// Arguments: one or more routers, each as HOST:PORT. For TLS, set SNS_CA, and for a registered name also SNS_TOKEN.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import protoLoader from "@grpc/proto-loader";

const proto = fileURLToPath(new URL("../../proto", import.meta.url));
const files = ["tinysns/wire/v1/router.proto", "tinysns/wire/v1/sns.proto"];
const loading = { includeDirs: [proto], arrays: true, longs: String }; // a Number would round a position
const { Router, Sns } = grpc.loadPackageDefinition(protoLoader.loadSync(files, loading)).tinysns.v1;
const { CANCELLED, DEADLINE_EXCEEDED, INTERNAL, RESOURCE_EXHAUSTED, UNAVAILABLE, UNKNOWN } = grpc.status;
const TEMPORARY = [CANCELLED, DEADLINE_EXCEEDED, INTERNAL, RESOURCE_EXHAUSTED, UNAVAILABLE, UNKNOWN];
const { SNS_CA, SNS_TOKEN } = process.env;
const bearer = new grpc.Metadata();
if (SNS_CA && SNS_TOKEN) bearer.set("authorization", `Bearer ${SNS_TOKEN}`);

function connect(Stub, target, name) {
  const credentials = SNS_CA ? grpc.credentials.createSsl(readFileSync(SNS_CA)) : grpc.credentials.createInsecure();
  return new Stub(target, credentials, {
    "grpc.service_config": readFileSync(`${proto}/service_config.json`, "utf8"),
    "grpc.ssl_target_name_override": name,
    "grpc.enable_http_proxy": 0,
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 500,
    "grpc.keepalive_time_ms": 6000,
    "grpc.keepalive_timeout_ms": 2000,
    "grpc.keepalive_permit_without_calls": 1,
  });
}

// Doubles up to 1 s, with jitter, so that retries do not feed an overload.
const backoffMs = (attempt) => (15 + 15 * Math.random()) * 2 ** Math.min(attempt, 5);

// Asks the routers in turn, until one responds.
async function findMasters(routers) {
  for (let attempt = 0; ; attempt++) {
    const router = routers[attempt % routers.length];
    const stub = connect(Router, router, "router.tinysns");
    try {
      return (await promisify(stub.getMasters).call(stub, { router }, { deadline: Date.now() + 2000 })).addresses;
    } catch (error) {
      console.error(`waiting for a router: ${error.message}`);
    } finally {
      stub.close();
    }
    await sleep(backoffMs(attempt));
  }
}

// Retries for 15 s. Every attempt sends the same request, so a write with a key takes effect once.
async function call(sns, method, request) {
  const deadline = Date.now() + 15_000;
  for (let attempt = 0; ; attempt++) {
    try {
      return await promisify(sns[method]).call(sns, request, bearer, { deadline });
    } catch (error) {
      const pause = backoffMs(attempt);
      if (!TEMPORARY.includes(error.code) || Date.now() + pause > deadline) throw error;
      await sleep(pause);
    }
  }
}

// Each stream continues after the last post, so none is missing or repeated.
async function* timeline(sns, user, afterPosition) {
  for (let attempt = 0; ; attempt++) {
    const stream = sns.timeline({ user, afterPosition }, bearer);
    try {
      for await (const { posts } of stream) {
        for (const post of posts) {
          yield post;
          [afterPosition, attempt] = [post.position, 0];
        }
      }
    } catch (error) {
      if (!TEMPORARY.includes(error.code)) throw error;
    } finally {
      stream.cancel(); // leaving the loop would keep it open on the master
    }
    await sleep(backoffMs(attempt));
  }
}

const routers = process.argv.slice(2);
if (routers.length === 0) {
  console.error("usage: node client.js HOST:PORT...");
  process.exit(2);
}
const sns = connect(Sns, `ipv4:${(await findMasters(routers)).join(",")}`, "master.tinysns");
await call(sns, "login", { user: "ann", key: randomUUID() });
await call(sns, "login", { user: "bob", key: randomUUID() });
await call(sns, "follow", { user: "bob", target: "ann", key: randomUUID() }).catch((error) => {
  if (error.code !== grpc.status.ALREADY_EXISTS) throw error;
});
const hello = { author: "ann", texts: ["hello from JavaScript"], key: randomUUID() };
const { position } = await call(sns, "createPost", hello);
console.log(`posted at ${position}`);
for await (const post of timeline(sns, "bob", String(BigInt(position) - 1n))) {
  console.log(`${post.author}: ${post.text}`);
}
