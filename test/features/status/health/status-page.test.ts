import { expect, test } from "vitest";
import { limits } from "../../../../src/core/limits.ts";
import { displayWidth, noPaint } from "../../../../src/cli/table.ts";
import { statusPage } from "../../../../src/features/status/health/status-details.ts";
import { fakeHealth, fakeStatus, peerA } from "../../../support/canned-answers.ts";
import { stateProblems } from "../../../../src/features/status/health/status-problems.ts";

const look = { columns: 80, rows: 24, now: 1_700_000_003_000, paint: noPaint };

test("the page cuts details to 80 columns", () => {
  const lines = statusPage(fakeHealth, fakeStatus(`/home/${"long/".repeat(40)}`), look);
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

test("the verdict and each warning are whole, on a line of their own", () => {
  const problems = Array.from({ length: 30 }, (_, n) => ({
    ...fakeHealth.problems[0]!,
    message: `${"long ".repeat(30)}${n}`,
  }));
  const health = { healthy: false, summary: "Long. ".repeat(30), problems };
  const [verdict, , ...rest] = statusPage(health, fakeStatus("/data"), look);
  expect(verdict).toBe(health.summary);
  expect(rest.slice(0, 30)).toEqual(problems.map(({ message }) => `warning   ${message}`));
  expect(rest.at(-1)).toMatch(/^process/);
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
  const text = statusPage({ ...fakeHealth, problems: [] }, healthy, look).join("\n");
  expect(text).not.toContain("warning");
  expect(text).toContain("not yet equal to a peer");
});

test.each([
  [limits.namespacesMax / 2, undefined],
  [limits.namespacesMax - 1, "only 1 more namespace can be created"],
  [limits.namespacesMax, "there are too many namespaces to create another"],
])("%i namespaces: %s", (count, warning) => {
  const status = fakeStatus("/data");
  const namespaces = Array.from({ length: count }, (_, n) => ({ name: `n${n}`, values: 1 }));
  const state = { ...status.state, writable: true, namespaces };
  const text = JSON.stringify(stateProblems({ ...status, state }));
  if (warning === undefined) expect(text).not.toMatch(/namespaces? (can|to)/);
  else expect(text).toContain(warning);
});

test("names from the network are escaped", () => {
  const status = { ...fakeStatus("/data"), name: "x\u001b[2J" };
  const health = { ...fakeHealth, summary: "x\u001b[2J has failed." };
  expect(statusPage(health, status, look).join("\n")).not.toContain("\u001b");
});
