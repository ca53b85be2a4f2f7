import { expect, test } from "vitest";
import { limits } from "../../../src/core/limits.ts";
import { displayWidth, noPaint } from "../../../src/cli/table.ts";
import { statusPage } from "../../../src/features/health/status-details.ts";
import { fakeHealth, fakeStatus, peerA } from "../../support/canned-answers.ts";

const look = { columns: 80, rows: 24, now: 1_700_000_003_000, paint: noPaint };

test("the page fits 80x24 however much there is to say", () => {
  const lines = statusPage(fakeHealth, fakeStatus(`/home/${"long/".repeat(40)}`), look);
  expect(lines.length).toBeLessThanOrEqual(23);
  for (const line of lines) expect(displayWidth(line)).toBeLessThanOrEqual(80);
  const text = lines.join("\n");
  for (const word of [
    peerA,
    "falcon",
    "home",
    "123,456",
    "10 alive",
    "pid",
    "3.0 s ago",
    "behind",
    "channels on sockets",
  ]) {
    expect(text).toContain(word);
  }
});

test("on a smaller terminal the page is cut, not scrolled", () => {
  expect(statusPage(fakeHealth, fakeStatus("/data"), { ...look, rows: 12 })).toHaveLength(11);
});

test("the page starts with the verdict, and then names what that does not say", () => {
  const health = {
    healthy: false,
    summary: "Writes are refused: the disk is full.",
    problems: ["writes are refused: the disk is full", "lena has failed"].map((message) => ({
      message,
      hint: "",
    })),
  };
  const [verdict, , warning] = statusPage(health, fakeStatus("/data"), look);
  expect(verdict).toBe("Writes are refused: the disk is full.");
  expect(warning).toMatch(/^warning {3}lena has failed; 1 writer forked/);
});

test("ids that say nothing to people are left to --json", () => {
  const text = statusPage(fakeHealth, fakeStatus("/data"), { ...look, columns: 200 }).join("\n");
  for (const { topic } of fakeStatus("/data").gossip.topics) expect(text).not.toContain(topic);
});

test("a healthy quiet node has no warnings", () => {
  const status = fakeStatus("/data");
  const healthy = {
    ...status,
    state: { ...status.state, quarantined: 0, forks: 0, writable: true, namespaces: [] },
    sync: { ...status.sync, lastEqualAt: null, missingTwice: 0 },
    clock: { offsetMs: null, neighbours: 0, leadMs: 0 },
    addresses: [],
  };
  const text = statusPage(fakeHealth, healthy, look).join("\n");
  expect(text).not.toContain("warning");
  expect(text).toContain("equal to a peer never");
});

test.each([
  [limits.namespacesMax / 2, undefined],
  [limits.namespacesMax - 1, "only 1 more namespace can be created"],
  [limits.namespacesMax, "there are too many namespaces to create another"],
])("%i namespaces: %s", (count, warning) => {
  const status = fakeStatus("/data");
  const namespaces = Array.from({ length: count }, (_, n) => ({ name: `n${n}`, values: 1 }));
  const state = { ...status.state, writable: true, namespaces };
  const text = statusPage(fakeHealth, { ...status, state }, { ...look, columns: 200 }).join("\n");
  if (warning === undefined) expect(text).not.toMatch(/namespaces? (can|to)/);
  else expect(text).toContain(warning);
});

test("names from the network are escaped", () => {
  const status = { ...fakeStatus("/data"), name: "x\u001b[2J" };
  const health = { ...fakeHealth, summary: "x\u001b[2J has failed." };
  expect(statusPage(health, status, look).join("\n")).not.toContain("\u001b");
});
