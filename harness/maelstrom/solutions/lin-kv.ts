/** A linearizable store: every request, even a read, goes through Raft's log. */
import { call, type Handlers, node } from "../protocol.ts";
import type { Bug } from "./bugs.ts";
import { Raft } from "./raft.ts";

type Request = Record<string, unknown>;

const unavailable = { type: "error", code: 11 };
const missingKey = { type: "error", code: 20 };
const mismatch = { type: "error", code: 22 };

export function linKv(bug?: Bug): Handlers {
  const values = new Map();
  const raft = new Raft(apply, bug);

  function apply(request: Request): object {
    const { type, key } = request;
    if (type === "read") return values.has(key) ? { value: values.get(key) } : missingKey;
    if (type === "cas") {
      const expected = request[bug === "cas-never-matches" ? "form" : "from"];
      if (!values.has(key) && bug !== "cas-creates-key") return missingKey;
      if (values.has(key) && values.get(key) !== expected) return mismatch;
    }
    values.set(key, type === "cas" ? request["to"] : request["value"]);
    return {};
  }

  function handle(request: Request): object {
    if (raft.leader === undefined) return unavailable;
    if (raft.leader !== node.id) return call(raft.leader, request);
    if (bug === "leader-reads-locally" && request["type"] === "read") return apply(request);
    return raft.propose(request);
  }

  return {
    read: handle,
    write: handle,
    cas: handle,
    vote: (body) => raft.vote(body),
    append: (body) => raft.append(body),
  };
}
