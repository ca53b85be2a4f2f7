/** Questions among real daemons, from programs and from the command line. */
// oxlint-disable no-underscore-dangle -- A handler is bound only so that it is disposed of.
import { join } from "node:path";
import { expect, expectTypeOf, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { connect as connectPage } from "../../../../src/browser.ts";
import { type Answer, connect, type NodeClient } from "../../../../src/index.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { needsUnix } from "../../../support/skipping.ts";

const slow = { timeout: 180_000 };

async function group(names: readonly string[], builds?: Record<string, string>) {
  const net = await namedDaemons(names, builds);
  return {
    ...net,
    nodeOf: (name: string): Promise<NodeClient> => connect({ dataDir: join(net.folder, name) }),
  };
}

/** Each member's value, or the code of its error. */
async function outcomes(answers: AsyncIterable<Answer>): Promise<Record<string, unknown>> {
  const all = await Array.fromAsync(answers);
  return Object.fromEntries(
    all.map(({ member, value, error }) => [member.name, error?.code ?? value]),
  );
}

/** A handler that never answers, and the signals that it got. */
function hanging() {
  const signals: AbortSignal[] = [];
  const handler = ({ signal }: { signal: AbortSignal }): Promise<never> => {
    signals.push(signal);
    return new Promise(() => undefined);
  };
  return { signals, handler };
}

test("a program's handler answers through restarts, until it is disposed of", slow, async () => {
  const net = await group(["ann", "bob"]);
  const [ann, bob] = [await net.nodeOf("ann"), await net.nodeOf("bob")];
  const askBob = (name: string, value: unknown = null) =>
    outcomes(ann.ask(name, value, { name: "bob" }));
  {
    await using _echo = await bob.answer("echo", ({ value }) => value);
    expect(await outcomes(ann.ask("echo", 1))).toEqual({ ann: "NOT_FOUND", bob: 1 });
    for (const value of ["83e5172", "42", "", { a: [1] }, Uint8Array.of(0xff, 0), null])
      expect(await askBob("echo", value)).toEqual({ bob: value });
    {
      await using _newer = await bob.answer("echo", ({ authorName }) => authorName);
      expect(await askBob("echo")).toEqual({ bob: "ann" });
    }
    await expect.poll(() => askBob("echo", 2), soon).toEqual({ bob: 2 });
    await net.stop("bob");
    await expect.poll(() => askBob("echo"), soon).toEqual({ bob: "UNREACHABLE" });
    await net.start("bob");
    await expect.poll(() => askBob("echo", 3), soon).toEqual({ bob: 3 });
  }
  await expect.poll(() => askBob("echo"), soon).toEqual({ bob: "NOT_FOUND" });
});

test("a handler that fails or hangs affects only its own answer", slow, async () => {
  const net = await group(["ann", "bob"]);
  const [ann, bob] = [await net.nodeOf("ann"), await net.nodeOf("bob")];
  const { signals, handler } = hanging();
  await using _own = await ann.answer("q", () => "fine");
  await using stuck = await bob.answer("q", handler);
  await using _bad = await bob.answer<string>("bad", ({ value }) => {
    if (value === "throw") throw new Error("no such page");
    return { large: "x".repeat(40_000), map: new Map() }[value];
  });

  expect(await outcomes(ann.ask("q", 0, { timeoutMs: 2_000 }))).toEqual({
    ann: "fine",
    bob: "TIMEOUT",
  });
  await expect.poll(() => signals[0]?.aborted, soon).toBe(true);

  // These are more than the calls that one member may have open to another.
  const patient = { name: "bob", timeoutMs: 600_000 };
  const waiting = Array.from({ length: 20 }, () => ann.ask("q", 0, patient));
  const firsts = waiting.map((answers) => answers.next());
  await expect.poll(() => signals.length, soon).toBe(21);
  const [thrown] = await Array.fromAsync(ann.ask("bad", "throw", patient));
  expect(thrown?.error).toMatchObject({
    code: "INTERNAL",
    message: "its handler failed: no such page",
  });
  for (const value of ["large", "map"])
    expect(await outcomes(ann.ask("bad", value, patient))).toEqual({ bob: "INTERNAL" });
  expect(await outcomes(ann.ask("bad", "nothing", patient))).toEqual({ bob: null });

  await waiting[0]!.return();
  await expect.poll(() => signals.filter(({ aborted }) => aborted).length, soon).toBe(2);
  await stuck.stop();
  expect(signals.every(({ aborted }) => aborted)).toBe(true);
  for (const first of firsts.slice(1)) expect((await first).value?.error?.code).toBe("ABORTED");

  for (const [answers, code] of [
    [ann.ask("", 1), "BAD_REQUEST"],
    [ann.ask("q", 1, { timeoutMs: 0 }), "BAD_REQUEST"],
    [ann.ask("q", "x".repeat(40_000)), "TOO_LARGE"],
  ] as const)
    await expect(answers.next()).rejects.toMatchObject({ code });
  await expect(ann.answer("q", "text" as never)).rejects.toMatchObject({ code: "BAD_REQUEST" });
  await expect(ann.answer("x".repeat(200), () => 1)).rejects.toMatchObject({ code: "BAD_REQUEST" });
  expect(await outcomes(ann.ask("q", 1, { tag: ["role=none"] }))).toEqual({});
});

test("a hook answers with its output, and event ask prints it", slow, async () => {
  needsUnix("sh");
  const { attempt, nodeOf, output, run, untilPrints } = await group(["ann", "bob"]);
  const hook = (topic: string, script: string) =>
    run("bob", `on question --topic ${topic} --name ${topic} -- sh -c`, script);
  await hook("load", "echo noise >&2; echo low");
  await hook("input", "cat");
  await hook("fail", "exit 3");
  await hook("flood", "yes");
  await hook("hang", "sleep 600");

  expect(await run("ann", "event ask load --name bob")).toBe("bob\tlow\n");
  const all = await attempt("ann", "event ask load");
  expect(all).toMatchObject({ code: 5, out: "bob\tlow\n" });
  expect(all.err).toContain('ann: it has no handler for "load"');
  const { answer } = JSON.parse(await run("ann", "--json event ask input hi --name bob"));
  expect(JSON.parse(answer.data)).toMatchObject({ event: "question", topic: "input", data: "hi" });
  expect(await outcomes((await nodeOf("ann")).ask("load", null, { name: "bob" }))).toEqual({
    bob: "low",
  });
  expect(await output("ann", "event ask fail")).toContain("bob: its handler failed: exit code 3");
  expect(await output("ann", "event ask flood --timeout 30s")).toContain(
    "it printed over 32768 bytes",
  );
  expect(await output("ann", "event ask hang --timeout 1s")).toContain("bob: no answer within 1s");
  await untilPrints("bob", "--json on ls", /"name":"hang"[^}]*"lastRunMs":\d/);
  expect(await output("ann", "event ask load --name nobody")).toContain(
    "no trusted member matches",
  );
  expect(await output("bob", "on question -- true")).toContain("--topic is missing");
  await run("bob", "on rm load");
  expect(await output("ann", "event ask load")).toContain("bob: it has no handler");
});

test("the last release is named, and opens its hooks beside one for questions", slow, async () => {
  needsUnix("sh");
  const builds: Record<string, string> = {};
  const { nodeOf, output, run, start, stop, untilPrints } = await group(["ann", "bob"], builds);
  await run("bob", "on question --topic load -- echo low");
  await run("bob", "on event --topic door --name bell -- true");
  const { ended } = await (await nodeOf("bob")).answer("echo", () => 1);
  const refusal = ended.catch((error: unknown) => error);
  await stop("bob");
  builds["bob"] = buildRelease(lastRelease);
  await start("bob");
  expect(JSON.parse(await run("bob", "--json on ls")).hooks).toMatchObject([{ name: "bell" }]);
  await untilPrints("ann", "event ask load", "bob: it runs a version before 0.10.0");
  expect(await refusal).toMatchObject({ code: "NO_ROUTE" });
  await stop("bob");
  delete builds["bob"];
  await start("bob");
  await untilPrints("ann", "event ask load", "bob\tlow");
  expect(await output("bob", "on ls")).toContain("bell");
});

test("untrusted members and pages neither ask nor answer", slow, async () => {
  const { nodeOf, run, start, stop, untilPrints } = await group(["ann"]);
  await run("ann", "config set web.listen 127.0.0.1:0");
  await stop("ann");
  await start("ann");
  const ticket = (await run("ann", "invite --untrusted")).trim();
  await start("vps", ["--name", "vps", "--join", ticket]);
  await untilPrints("ann", "members", /vps.*untrusted/);
  await untilPrints("vps", "members", /vps.*untrusted/);
  const [ann, vps] = [await nodeOf("ann"), await nodeOf("vps")];
  expect(await outcomes(ann.ask("q", 1))).toEqual({ ann: "NOT_FOUND" });
  expect(await outcomes(ann.ask("q", 1, { name: "vps" }))).toEqual({});

  const { url, token } = JSON.parse(await run("ann", "--json token create app --namespace q"));
  for (const node of [vps, connectPage({ url, token })]) {
    await expect(node.ask("q", 1).next()).rejects.toMatchObject({ code: "REFUSED" });
    await expect(node.answer("q", () => 1)).rejects.toMatchObject({ code: "REFUSED" });
  }
  const headers = { authorization: `Bearer ${token}` };
  for (const route of [
    "GET questions/q",
    "POST questions/q",
    "POST answers/q",
    "POST answers/q/error",
  ]) {
    const [method, path] = route.split(" ") as [string, string];
    const response = await fetch(new URL(`/v1/${path}`, url), { method, headers });
    expect(await response.json(), route).toMatchObject({ error: { code: "NO_ROUTE" } });
  }
});

test("answers and questions have the caller's types", () => {
  void (async (node: NodeClient): Promise<void> => {
    for await (const { value, error } of node.ask<number>("q", "text"))
      if (!error) expectTypeOf(value).toEqualTypeOf<number>();
    // @ts-expect-error The question is not a string.
    node.ask<number, string>("q", 1);
    await node.answer<string, number>("q", ({ value }) => value.length);
    // @ts-expect-error The answer is not a number.
    await node.answer<string, number>("q", ({ value }) => value);
  });
  expectTypeOf<Answer<number>["value"]>().toEqualTypeOf<number | undefined>();
});
