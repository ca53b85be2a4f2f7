import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("a program for the first release runs", async () => {
  const program = join(import.meta.dirname, "../releases/first-program.ts");
  const { stdout, stderr } = await promisify(execFile)(
    process.execPath,
    [program, temporaryFolder()],
    { timeout: 50_000 },
  );
  expect(stdout).toBe("exit code 0\n");
  expect(stderr).toMatch(/"component":("\w*"),"room":\1/);
});

test("old names of schemas lead to current ones, and old queries are answered", async () => {
  const { client } = await daemonOfTest({ dataDir: temporaryFolder() });
  const document: any = await client.request("GET /v1/openapi.json");
  const aliases = Object.values<any>(document.components.schemas).filter((each) => each.deprecated);
  expect(aliases).toHaveLength(15);
  for (const { $ref } of aliases.filter((each) => each.$ref))
    expect({ "#": document }).toHaveProperty($ref.split("/"));
  // An alias for a part of a schema is a copy of that part.
  const current = Object.values<any>(document.components.schemas).filter(
    (each) => !each.deprecated,
  );
  for (const copy of aliases.filter((each) => !each.$ref))
    expect(JSON.stringify(current)).toContain(JSON.stringify({ ...copy, deprecated: undefined }));
  expect(await client.request("GET /v1/members", { query: { status: "left" as never } })).toEqual({
    members: [],
  });
});
