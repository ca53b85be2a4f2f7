/** The library's streams on real daemons that crash, stop and start again. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { connect as connectPage } from "../../src/browser.ts";
import { connect } from "../../src/index.ts";
import { codedError } from "../support/coded-error.ts";
import { freePort } from "../support/free-port.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { record } from "../support/recorded-stream.ts";

const kindsOf = (events: readonly { readonly kind: string }[]): string =>
  events.map(({ kind }) => kind).join(" ");

test("streams name authors, outlive a crash and a restart, and report each gap once", async () => {
  const { folder, daemons, start, stop, run } = await namedDaemons(["ann", "小明"]);
  const ann = await connect(join(folder, "ann"));
  const ming = await connect(join(folder, "小明"));
  const messages = record((signal) => ann.subscribe("news", { signal }));
  const members = record((signal) => ann.followMembers({ signal }));
  const others = record((signal) => ann.followMembers({ signal, name: "小*", status: "alive" }));
  const items = record((signal) => ann.followLog("app", "log", { signal }));
  const [{ peerId: author }] = (await ann.members({ name: "小明" })) as [never];
  const byMing = { author, authorName: "小明" };
  const untilHeard = async (value: string): Promise<void> => {
    // Delivery is at most once, and the two may not be connected yet.
    const publish = () => ming.publish("news", value).then(() => messages.at(-1));
    await expect.poll(publish, soon).toMatchObject({ kind: "message", value, ...byMing });
  };
  await untilHeard("first");
  await ming.appendToLog("app", "log", "你好");
  await expect.poll(() => items, soon).toMatchObject([{ value: "你好", ...byMing }]);
  expect(await ann.readLog("app", "log")).toMatchObject([byMing]);
  await ann.appendToLog("app", "flush", 1); // What came before it is on disk too.

  await daemons.get("ann")!.kill();
  await expect.poll(() => messages.at(-1), soon).toEqual({ kind: "gap" });
  await codedError(() => ann.subscribe("news").next(), "NOT_RUNNING");
  await start("ann");
  await untilHeard("after the crash");
  await ming.appendToLog("app", "log", "再见");
  await expect.poll(() => items, soon).toMatchObject([{ value: "你好" }, { value: "再见" }]);
  await expect.poll(() => kindsOf(members), soon).toMatch(/reset put put ready/);

  const url = `127.0.0.1:${await freePort()}`;
  await run("ann", `config set web.listen ${url}`);
  await stop("ann");
  await start("ann");
  await untilHeard("after the restart");
  expect(kindsOf(messages)).toMatch(/^ready( message)+( gap ready( message)+){2}$/);
  await expect
    .poll(() => kindsOf(members), soon)
    .toMatch(/^put put ready( put)*( reset put put ready( put)*){2}$/);

  const { token } = JSON.parse(await run("ann", "--json token create page --namespace app"));
  const page = connectPage({ url: `http://${url}`, token });
  const seen = record((signal) => page.followLog("app", "log", { signal }));
  await expect.poll(() => seen, soon).toMatchObject([{ value: "你好", author }, { author }]);
  expect(seen[0]).not.toHaveProperty("authorName");

  await expect.poll(() => kindsOf(others), soon).toMatch(/(reset.*){2}put/);
  await stop("小明");
  await expect
    .poll(() => others.at(-1), soon)
    .toMatchObject({ kind: "delete", member: { name: "小明" } });
  await expect
    .poll(() => members.at(-1), soon)
    .toMatchObject({ kind: "put", member: { name: "小明", status: "offline" } });
});
