import { expect, test } from "vitest";
import {
  checkLoopbackCommand,
  checkVariables,
  fillPlaceholders,
} from "../../../../testnet/lab/processes/placeholders.ts";

test("shell variables, and braces in paths, are not placeholders", () => {
  const values = new Map(Object.entries({ folder: "/{port}", port: "8080" }));
  expect(fillPlaceholders("port={port}; serve ${port} {folder} {print}", values)).toBe(
    "port=8080; serve ${port} /{port} {print}",
  );
  expect(() => checkLoopbackCommand("addresses=a; serve ${addresses}")).not.toThrow();
});

test("a variable with a placeholder's name is refused unless something sets it", () => {
  for (const command of [
    "serve --port ${port}",
    "serve --port=${port}",
    "node index.js ${index}",
    "serve port=${port}",
    "echo port ${port}",
  ]) {
    expect(() => checkVariables(command, {})).toThrow("nothing sets the variable");
  }
  for (const command of [
    "port=1; serve ${port}",
    "for port in 1 2; do ask ${port}; done",
    "read -r host port; ask ${port}",
    "all.map((port) => `${port}`)",
    "serve ${COTERIE_PORT}",
  ]) {
    expect(() => checkVariables(command, {})).not.toThrow();
  }
  expect(() => checkVariables("serve ${port}", { port: "1" })).not.toThrow();
});
