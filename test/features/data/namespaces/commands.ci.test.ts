/** One node's commands and routes on private namespaces. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeClient } from "../../../../src/client/node-client.ts";
import {
  PrivateNamespace,
  PrivateNamespaceList,
} from "../../../../src/features/data/namespaces/schema.ts";
import { routesInScope } from "../../../../src/features/data/web-apps/scope.ts";
import { serveRoutes, startFixture } from "../../../support/api-server.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { folder, here, outOf, expectJson } = featureCommands();
const out = (line: string) => outOf(...line.split(" "));
const errorOf = async (line: string) => (await here(...line.split(" "))).err;

test("--json prints one document of the API's shape", async () => {
  await expectJson("namespace create @json --read all,tag:hr --quota 1MiB", PrivateNamespace);
  for (const line of [
    "show @json",
    "join json",
    "allow @json tag:a=b --write",
    "deny @json all",
    "quota @json 2MiB",
    "recover @json falcon",
  ]) {
    await expectJson(`namespace ${line}`, PrivateNamespace);
  }
  await expectJson("namespace ls", PrivateNamespaceList);
  expect(await out("namespace show @json")).toContain(
    "falcon: write, all: none, tag:a=b: write, tag:hr: read",
  );
});

test.each([
  ["kv put -n NS k one", "kv get -n NS k", "one"],
  ["kv put -n NS k two --multi", "kv get -n NS k --all", "two"],
  ["counter add -n NS k 3", "counter get -n NS k", "3"],
  ["set add -n NS k four", "set ls -n NS k", "four"],
  ["record set -n NS k f=five", "record get -n NS k", "five"],
  ["log append -n NS k six", "log tail -n NS k", "six"],
])("%s is read there and nowhere else", async (write, read, value) => {
  for (const name of ["@a", "@b"]) await here("namespace", "create", name);
  expect((await here(...write.replace("NS", "@a").split(" "))).code).toBe(0);
  expect(await out(read.replace("NS", "@a"))).toContain(value);
  for (const other of ["@b", "data"]) {
    expect((await here(...read.replace("NS", other).split(" "))).out).not.toContain(value);
  }
});

test("documents of one name stay apart, though one thread has them all", async () => {
  const names = ["@doc-a", "@doc-b", "data"];
  for (const name of names) {
    if (name !== "data") await here("namespace", "create", name);
    writeFileSync(join(folder.path, name), name);
    expect((await here("doc", "edit", "-n", name, "k", join(folder.path, name))).code).toBe(0);
  }
  for (const name of names) expect((await out(`doc get -n ${name} k`)).trim()).toBe(name);
});

test("explain, import and export use the name", async () => {
  await here("namespace", "create", "@moved");
  const file = join(folder.path, "keys.jsonl");
  writeFileSync(file, '{"key":"k","value":1}\n');
  expect((await here("kv", "import", "-n", "@moved", file)).code).toBe(0);
  expect((await here("kv", "export", "-n", "@moved")).out).toBe('{"key":"k","value":1}\n');
  expect(JSON.parse(await out("explain -n @moved k --json")).namespace).toBe("@moved");
});

test("what cannot be done says why", async () => {
  await here("namespace", "create", "@small", "--quota", "1KiB");
  await here("kv", "put", "-n", "@small", "k", "v".repeat(1_100));
  expect(await errorOf("kv put -n @small k v")).toMatch(
    /@small has used up its quota.*namespace quota/,
  );
  expect(await errorOf("kv get -n @none k")).toContain("there is no private namespace @none");
  expect(await errorOf("on change -n @none -- node")).toContain(
    "there is no private namespace @none",
  );
  expect(await errorOf("kv get -n @Pay k")).toContain("not a valid private namespace name");
  expect(await errorOf("kv export -n @small.old-1")).toContain("no such copy");
  expect(await errorOf("namespace create @small")).toContain("already has");
  expect(await errorOf("namespace create @new --read nobody")).toContain(
    'no member is named "nobody"',
  );
  expect(await errorOf("namespace allow @small all")).toContain("give --read or --write");
  expect(await errorOf("namespace purge @small")).toContain("only copy");
  expect(await errorOf("trace -n @small k")).toContain("does not work with private namespaces");
});

test("the library follows one through a web token's routes, which reach no other", async ({
  onTestFinished,
}) => {
  const fixture = await startFixture();
  onTestFinished(fixture.close);
  for (const ns of ["@board", "@other"])
    await fixture.client.request("POST /v1/namespaces/{ns}", { ns, json: {} });
  const { info } = await fixture.client.request("POST /v1/tokens/{name}", {
    name: "app",
    json: { namespace: "@board" },
  });
  const app = new NodeClient((await serveRoutes(routesInScope(fixture.routes, info))).client);
  await app.put("@board", "k", "before");
  await expect(app.get("@other", "k")).rejects.toMatchObject({ code: "REFUSED" });
  await expect(new NodeClient(fixture.client).get("@none", "k")).rejects.toMatchObject({
    code: "BAD_NAMESPACE",
  });
  const values: unknown[] = [];
  const following = async () => {
    for await (const event of app.follow("@board")) {
      if (event.kind === "ready") await app.put("@board", "k", "after");
      if (event.kind !== "put" || values.push(event.value) < 2) continue;
      await fixture.client.request("PATCH /v1/namespaces/{ns}", {
        ns: "@board",
        json: { none: ["falcon"] },
      });
    }
  };
  await expect(following()).rejects.toMatchObject({ code: "REFUSED" });
  expect(values).toEqual(["before", "after"]);
});

test("--copies 1 says that there is no second copy, and how to get one", async () => {
  const [, line] = /no second; .* (namespace .*)/.exec(
    await errorOf("namespace create @one --copies 1"),
  )!;
  await out(line!);
  expect(JSON.parse(await out("namespace show @one --json")).placement.copies).toBe(2);
  expect(await errorOf("namespace create @two --copies 2")).not.toContain("no second");
});
