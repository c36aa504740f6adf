// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the recipe.
// Arguments: one or more routers, each as HOST:PORT.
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
const plaintext = grpc.credentials.createInsecure();
const call = (stub, method, ...rest) => promisify(stub[method]).call(stub, ...rest);

const routers = process.argv.slice(2);
if (routers.length === 0) {
  console.error("usage: node client.js HOST:PORT...");
  process.exit(2);
}
const patient = () => new grpc.Metadata({ waitForReady: true });
const notice = setTimeout(console.error, 2000, "waiting for a router");
const { addresses } = await Promise.any(
  routers.map((router) => call(new Router(router, plaintext), "getMasters", { router }, patient())),
);
clearTimeout(notice);
const sns = new Sns(`ipv4:${addresses.join(",")}`, plaintext, {
  "grpc.service_config": readFileSync(`${proto}/service_config.json`, "utf8"),
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 500,
  "grpc.keepalive_time_ms": 6000,
  "grpc.keepalive_timeout_ms": 2000,
  "grpc.keepalive_permit_without_calls": 1,
});

// Both attempts have the same key, so the write takes effect once.
function write(method, fields) {
  const request = { ...fields, key: randomUUID() };
  return call(sns, method, request).catch((error) =>
    TEMPORARY.includes(error.code) ? call(sns, method, request) : Promise.reject(error),
  );
}

await write("login", { user: "ann" });
await write("login", { user: "bob" });
await write("follow", { user: "bob", target: "ann" }).catch((error) => {
  if (error.code !== grpc.status.ALREADY_EXISTS) throw error;
});
const { position } = await write("createPost", { author: "ann", texts: ["hello from JavaScript"] });
console.log(`posted at ${position}`);

// Each call continues after the last post, so none is missing or printed twice.
for (let afterPosition = String(BigInt(position) - 1n); ; await sleep(50)) {
  try {
    for await (const { posts } of sns.timeline({ user: "bob", afterPosition })) {
      for (const post of posts) {
        console.log(`${post.author}: ${post.text}`);
        afterPosition = post.position;
      }
    }
  } catch (error) {
    if (!TEMPORARY.includes(error.code)) throw error;
  }
}
