/** What the commands say about services that cannot be used, and that their advice works. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { fetchBy, httpProgram } from "./fixture.ts";

const answering = (text: string) => httpProgram((_request, response) => response.end(text));

test("a refusal, a stopped program and a move are reported until the advice is followed", async () => {
  const { folder, run, output, untilPrints } = await namedDaemons(["nas", "desk", "pi"]);
  const check = async () =>
    (await runPiped(["service", "status", "db", "--check"], join(folder, "desk"))).code;
  const [first, second] = [await answering("nas"), await answering("pi")];
  expect(await check()).toBe(1);
  await run("nas", `service expose db --tcp ${first.address}`);
  await untilPrints("desk", "service ls", /^db\t1\t0\t/);
  const made = await output("desk", "service forward db --listen 0");
  expect(made).toMatch(/forwards to db on nas\n.*does not allow this member.*\n.*--allow desk\n/);
  const listen = made.split(" ")[0]!;
  expect(await output("desk", "service status db")).toMatch(/^nas\trefused\t/);
  expect(await check()).toBe(1);
  for (const line of ["status", "doctor"])
    expect(await output("desk", line)).toContain("does not allow this member");

  await run("nas", `service expose db --tcp ${first.address} --allow desk`);
  expect(await check()).toBe(0);
  expect(await output("desk", "--json status")).not.toContain("FORWARD_UNUSABLE");

  await untilPrints("pi", "service ls", /^db\t/);
  expect(await output("pi", `service expose db --tcp ${second.address} --allow all`)).toContain(
    "db is also provided by nas",
  );
  await untilPrints("desk", "service status db", /pi\tseparate\t/);
  expect(await output("pi", "service connect db")).toContain("are not one pool: nas, pi");
  first.stop();
  expect(await check()).toBe(1);
  expect(await output("desk", "service status db")).toMatch(/nas\tunhealthy\t/);
  expect(await output("nas", "status")).toContain("does not accept connections");

  await run("nas", "service rm db");
  await untilPrints("desk", "doctor", "service accept db");
  await expect(fetchBy(listen, "db")).rejects.toThrow(/ECONNRESET|hang up|EPIPE/);
  expect(second.seen.connections).toBe(0);
  expect(await output("desk", "service accept db")).toBe("db leads to pi\n");
  await expect.poll(check, soon).toBe(0);
  expect(await fetchBy(listen, "db")).toMatchObject({ body: "pi" });
}, 120_000);
