import { expect, test } from "vitest";
import {
  hostPath,
  withDistinctNames,
  nameOf,
} from "../../../../src/features/status/ui/page/names.ts";

test("names that look alike get the end of the peer id", () => {
  const names = ["laptop", "Laptop", "lap\u200btop", "server", ""];
  const members = names.map((name, index) => ({ name, peerId: `peer-0000000${index}` }));
  expect(Array.from(withDistinctNames(members).values(), ({ name }) => name)).toEqual([
    "laptop …00000000",
    "Laptop …00000001",
    "lap\u200btop …00000002",
    "server",
    "…00000004",
  ]);
});

test("only a leading ~ is the home directory", () => {
  const typed = ["~", " ~/a ", "~\\a", "~ann/a", "/a/~"];
  expect(typed.map((path) => hostPath(path, "/$&"))).toEqual([
    "/$&",
    "/$&/a",
    "/$&\\a",
    "~ann/a",
    "/a/~",
  ]);
});

test("a removed member has its last name and the end of its id, never the whole id", () => {
  const peerId = "12D3KooWoldaaaaaaaa";
  expect(nameOf(peerId, new Map(), "nas")).toBe("nas …aaaaaaaa");
  expect(nameOf(peerId, new Map(), peerId)).toBe("…aaaaaaaa");
});
