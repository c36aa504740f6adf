// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the protocol.
// Arguments: one or more routers, each as HOST:PORT.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import protoLoader from "@grpc/proto-loader";

const { Router, Sns } = grpc.loadPackageDefinition(
  protoLoader.loadSync(["tinysns/wire/v1/router.proto", "tinysns/wire/v1/sns.proto"], {
    includeDirs: [fileURLToPath(new URL("../../proto", import.meta.url))],
    longs: String, // sessions and positions have 64 bits, which a Number would round
    enums: String,
    arrays: true,
  }),
).tinysns.v1;

const routers = process.argv.slice(2);
const plaintext = grpc.credentials.createInsecure();
const within = (ms) => ({ deadline: Date.now() + ms });
// After these errors, another master may answer. All masters would return the others.
const { CANCELLED, DEADLINE_EXCEEDED, INTERNAL, RESOURCE_EXHAUSTED, UNAVAILABLE, UNKNOWN } = grpc.status;
const TEMPORARY = [CANCELLED, DEADLINE_EXCEEDED, INTERNAL, RESOURCE_EXHAUSTED, UNAVAILABLE, UNKNOWN];

// Calls `work` with the leader, then with the other masters in turn, until it returns a result.
async function onAnyMaster(work) {
  for (let attempt = 0, unanswered = 0; ; attempt++, await sleep(50)) {
    const address = routers[attempt % routers.length]; // in turn: one that is cut off knows only its own master
    const router = new Router(address, plaintext);
    let master;
    try {
      const route = await promisify(router.getRoute).call(router, { router: address }, within(2000));
      routers.push(...route.routers.filter((other) => !routers.includes(other))); // for when this one fails
      const masters = [route.primary, ...route.backups].filter(Boolean);
      master = new Sns(masters[attempt % masters.length], plaintext);
      const result = await work(master, route);
      if (result) return result;
    } catch (error) {
      if (!TEMPORARY.includes(error.code)) throw error;
      if (!master && ++unanswered === routers.length) console.error(`waiting for a router: ${error.details}`);
    } finally {
      router.close();
      master?.close();
    }
  }
}

const session = (randomBytes(8).readBigUInt64LE() | 1n).toString();
let number = 1;

// Sends the write under the same session and number until a master answers it. So it takes effect once.
async function write(fields) {
  const command = { session, number, ...fields };
  const answer = await onAnyMaster(async (master, route) => {
    command.since ??= route.logIndex;
    for await (const { answers } of master.write(within(2000)).end(command)) return answers[0];
  });
  if (!["DONE", "WELCOME_BACK", "ALREADY_FOLLOWING"].includes(answer.outcome)) throw new Error(answer.outcome);
  number++;
  return answer;
}

// Each call continues after the last post, so none is missing or printed twice.
async function printTimeline(user, afterPosition) {
  await onAnyMaster(async (master) => {
    // The deadline leaves a master that hangs.
    for await (const { posts } of master.timeline({ user, afterPosition }, within(30000))) {
      for (const post of posts) {
        console.log(`${post.author}: ${post.text}`);
        afterPosition = post.position;
      }
    }
  });
}

if (routers.length === 0) {
  console.error("usage: node client.js HOST:PORT...");
  process.exit(2);
}
await write({ login: { user: "ann" } });
await write({ login: { user: "bob" } });
await write({ follow: { user: "bob", target: "ann" } });
const { position } = await write({ post: { author: "ann", texts: ["hello from JavaScript"] } });
console.log(`posted at ${position}`);
await printTimeline("bob", (BigInt(position) - 1n).toString());
