import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  addressesToTry,
  goalOf,
  type Path,
  pathActions,
  relaysToTry,
  searchPauseMs,
  shouldPunch,
} from "../../../src/net/paths/choice.ts";

const nowMs = 100_000;
const ago = (seconds: number) => nowMs - seconds * 1_000;
const direct: Path = {
  kind: "tcp",
  openedAtMs: ago(90),
  heardAtMs: nowMs,
  silentSinceMs: undefined,
  confirmedAtMs: -Infinity,
  carries: "streams",
};
const relayed: Path = { ...direct, kind: "relayed", openedAtMs: ago(60) };
const web: Path = { ...direct, kind: "web", openedAtMs: ago(95) };
const tunnel: Path = { ...direct, carries: "tunnels" };
const confirmed = (path: Path, seconds = 0): Path => ({ ...path, confirmedAtMs: ago(seconds) });
const silent = (path: Path, seconds: number): Path => ({
  ...path,
  silentSinceMs: ago(seconds),
  heardAtMs: ago(seconds + 2),
});

test.each<[string, Path[], string[], string | undefined]>([
  ["a direct path needs nothing", [direct], [], undefined],
  ["a relayed path stays during the search", [relayed], [], "direct"],
  ["a WebSocket stays during the search for TCP", [web], [], "tcp"],
  ["a WebSocket replaces a relayed path", [confirmed(web), relayed], ["close 1"], "tcp"],
  ["a WebSocket replaces dead TCP", [silent(direct, 1), confirmed(web)], ["drop 0"], "tcp"],
  ["TCP replaces a WebSocket", [web, confirmed(direct)], ["close 0"], undefined],
  ["a relay replaces a dead WebSocket", [silent(web, 1), confirmed(relayed)], ["drop 0"], "direct"],
  ["a short silence drops nothing", [silent(direct, 10)], [], "any"],
  ["a long silence drops the path", [silent(direct, 15)], ["drop 0"], "any"],
  [
    "a suspended process first waits for an answer",
    [{ ...silent(direct, 1), heardAtMs: 0 }],
    [],
    "any",
  ],
  ["tunnels get more time", [silent(tunnel, 25)], [], "any"],
  ["tunnels do not get forever", [silent(tunnel, 28)], ["drop 0"], "any"],
  [
    "an answer from before the silence proves nothing",
    [silent(direct, 1), confirmed(relayed, 2)],
    ["confirm 1"],
    "direct",
  ],
  [
    "a relayed path replaces a dead direct one",
    [silent(direct, 1), confirmed(relayed)],
    ["drop 0"],
    "direct",
  ],
  [
    "tunnels wait for TCP to resume",
    [silent(tunnel, 8), confirmed(direct, 5)],
    ["vacate 0"],
    undefined,
  ],
  [
    "tunnels end once TCP would have resumed",
    [silent(tunnel, 11), confirmed(direct, 8)],
    ["drop 0"],
    undefined,
  ],
  [
    "an old direct path must answer before a relayed one closes",
    [confirmed(direct, 70), relayed],
    ["confirm 0"],
    undefined,
  ],
  ["a direct path replaces a relayed one", [confirmed(direct), relayed], ["close 1"], undefined],
  [
    "a transfer finishes on its relayed path",
    [confirmed(direct), { ...relayed, carries: "transfers" }],
    [],
    undefined,
  ],
  [
    "a new path may be a brief one",
    [confirmed({ ...direct, openedAtMs: ago(1) }), relayed],
    [],
    undefined,
  ],
  [
    "an unused duplicate closes",
    [{ ...direct, carries: "nothing" }, confirmed(direct)],
    ["close 0"],
    undefined,
  ],
])("%s", (_name, paths, expected, goal) => {
  const actions = pathActions(paths, true, nowMs);
  expect(actions.map(({ kind, path }) => `${kind} ${paths.indexOf(path)}`)).toEqual(expected);
  expect(goalOf(paths)).toBe(goal);
});

test("only one end closes duplicates", () => {
  expect(pathActions([{ ...direct, carries: "nothing" }, confirmed(direct)], false, nowMs)).toEqual(
    [],
  );
});

test("no decision costs the best kind of path or a working tunnel, and every silent path ends", async () => {
  const time = fc.integer({ min: 0, max: nowMs });
  const anyPath = fc.record<Path>({
    kind: fc.constantFrom("tcp", "web", "relayed"),
    openedAtMs: time,
    heardAtMs: time,
    silentSinceMs: fc.option(time, { nil: undefined, freq: 2 }),
    confirmedAtMs: time,
    carries: fc.constantFrom("nothing", "streams", "transfers", "tunnels"),
  });
  const remaining = (paths: Path[], atMs: number) => {
    const ended = pathActions(paths, true, atMs).filter(
      ({ kind }) => kind === "drop" || kind === "close",
    );
    return paths.filter((each) => !ended.some(({ path }) => path === each));
  };
  const isWorkingTunnel = (path: Path) =>
    path.carries === "tunnels" && path.silentSinceMs === undefined;
  await fc.assert(
    fc.property(fc.array(anyPath, { maxLength: 5 }), (paths) => {
      const left = remaining(paths, nowMs);
      expect(goalOf(left)).toBe(goalOf(paths));
      expect(left.filter(isWorkingTunnel)).toEqual(paths.filter(isWorkingTunnel));
      const later = remaining(
        paths.map((path) => confirmed(path)),
        nowMs + 30_000,
      );
      expect(later.filter((path) => path.silentSinceMs !== undefined)).toEqual([]);
    }),
  );
});

test("the search for a direct path slows down, but never ends", () => {
  const pauses = [0, 1, 4, 59, 60, 1e6].map((attempt) => searchPauseMs("direct", attempt) / 1_000);
  expect(pauses).toEqual([1, 2, 10, 10, 60, 60]);
  expect([0, 9, 11, 19, 1e6].map(shouldPunch)).toEqual([true, true, false, false, true]);
});

test("successive attempts cover all addresses, with loopback last", () => {
  const known = Array.from(
    { length: 12 },
    (_, host) => `/ip4/${host === 0 ? 127 : 10}.0.0.${host}/tcp/1`,
  );
  expect(addressesToTry(known, 0)).toEqual(known.slice(1, 9));
  expect(addressesToTry(known, 1).slice(0, 4)).toEqual([...known.slice(9), known[0]]);
});

test("any neighbour may relay to a live member, but only an advertised one to an absent member", () => {
  const neighbours = [
    { peer: "far", isDialled: false, distance: 9 },
    { peer: "near", isDialled: false, distance: 1 },
    { peer: "server", isDialled: true, distance: 5 },
    { peer: "advertised", isDialled: false, distance: 20 },
  ];
  const advertised = ["unconnected", "advertised"];
  expect(relaysToTry(advertised, neighbours, "live").join(" ")).toBe(
    "advertised server near far unconnected",
  );
  expect(relaysToTry(advertised, neighbours, "absent")).toEqual(["advertised"]);
  expect(relaysToTry([], neighbours, undefined), "a removed member").toEqual([]);
});
