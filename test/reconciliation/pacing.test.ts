import { expect, test } from "vitest";
import { others, ScriptedPeer } from "./scripted-peer.ts";

test.each([
  [1, 3],
  [6, 1],
])(
  "slowed down %i times, a node opens %i sessions at once, and silent ones block no others",
  (slowdown, atOnce) => {
    const scripted = new ScriptedPeer();
    const opened = () => new Set(scripted.seen("open").map(({ peer }) => peer)).size;
    scripted.slowdown = slowdown;
    for (const peer of others.slice(0, 3)) scripted.up(peer);
    scripted.pass(2_000);
    expect(opened()).toBe(atOnce);
    scripted.pass(20_000);
    expect(opened()).toBe(3);
  },
);
