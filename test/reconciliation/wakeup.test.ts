import { expect, test } from "vitest";
import { others, ScriptedPeer } from "./scripted-peer.ts";

test("a wakeup that comes early asks for the same time again", () => {
  const scripted = new ScriptedPeer();
  scripted.up(others[0]!);
  scripted.pass(100);
  scripted.effects.length = 0;
  scripted.handle({ kind: "wakeup" });
  const [asked] = scripted.effects.filter(({ kind }) => kind === "wakeup");
  expect(asked).toMatchObject({ atMs: expect.any(Number) });
  scripted.effects.length = 0;
  scripted.handle({ kind: "wakeup" });
  expect(scripted.effects).toContainEqual(asked);
});
