/** Health checks on real daemons: what they say, and that their advice works as printed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { root } from "../../../../harness/daemon-process.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { upload } from "../../../support/upload.ts";
import { fetchBy, httpProgram, tcpProgram } from "./fixture.ts";

const slow = { timeout: 300_000 };

/** The gateway is on the last member. */
async function homelab(names = ["nas"]) {
  const net = await namedDaemons(names, { nas: testedBuild(), desk: testedBuild() });
  const user = names.at(-1)!;
  await net.run(user, "config set services.gateway 127.0.0.1:0");
  await net.stop(user);
  await net.start(user);
  const { gateway } = await net.daemons.get(user)!.client.request("GET /v1/services");
  const problem = async () => {
    const { problems } = await net.daemons.get("nas")!.client.request("GET /v1/health");
    return problems.find(({ code }) => code === "SERVICE_UNHEALTHY");
  };
  const followAdvice = async (found: string): Promise<void> => {
    await expect.poll(async () => (await problem())?.message, soon).toContain(found);
    const [, command = ""] = /run: coterie (.*)/.exec((await problem())!.fix) ?? [];
    expect(await net.output("nas", "status")).toContain(found);
    expect(await net.output("nas", "service status notes")).toContain(command);
    await net.run("nas", command);
    await expect.poll(problem, soon).toBeUndefined();
  };
  const expose = ({ address }: { address: string }, flags = "--health http:/") =>
    net.output("nas", `service expose notes --tcp ${address} --http --allow all ${flags}`);
  const get = () => fetchBy(gateway!, "notes");
  return { ...net, port: gateway!.split(":")[1]!, problem, followAdvice, expose, get };
}

const answering = (status: number) =>
  httpProgram((_request, response) => void response.writeHead(status).end());

test(
  "a password cuts nothing off, and the homelab guide's line passes behind one",
  slow,
  async () => {
    const lab = await homelab();
    const program = await answering(401);
    expect(await lab.expose(program)).toContain("health check http:/");
    await lab.untilPrints("nas", "service status notes", "answered HTTP 401");
    expect((await lab.get()).status).toBe(401);
    await lab.followAdvice("answered HTTP 401");
    await lab.run("nas", "service rm notes");

    const guide = readFileSync(join(root, "docs/guides/servers.md"), "utf8");
    const [, line = ""] = /^coterie (service expose .*)$/m.exec(guide) ?? [];
    await lab.run("nas", line.replace("3000", program.address.split(":")[1]!));
    await expect.poll(lab.problem, soon).toBeUndefined();
    expect((await lab.get()).status).toBe(401);
  },
);

test("a slow program stays reachable, and the advice for each finding works", slow, async () => {
  const lab = await homelab();
  await lab.expose(
    await httpProgram((_, response) => void setTimeout(() => response.end(), 2_500)),
  );
  await expect.poll(lab.problem, soon).toBeDefined();
  expect((await lab.get()).status).toBe(200);
  await lab.followAdvice("did not answer in time");

  await lab.expose(await answering(404), "--health http:/ --weight 7 --host-header nas.lan");
  await lab.followAdvice("answered HTTP 404");
  expect(JSON.parse(await lab.run("nas", "--json service status notes"))).toMatchObject({
    exposed: { http: true, allow: ["all"], weight: 7, hostHeader: "nas.lan" },
  });

  const ssh = await tcpProgram((socket) => void socket.end("SSH-2.0\r\n"));
  await lab.expose(ssh);
  await lab.followAdvice("plain HTTP");
  ssh.stop();
  await lab.followAdvice("is not listening");
});

test("another member learns what the check found, and gets an early 413", slow, async () => {
  const lab = await homelab(["nas", "desk"]);
  await lab.expose(await answering(503));
  await lab.untilPrints("desk", "service status notes", "nas: the program answered HTTP 503");
  expect(await lab.get()).toMatchObject({ status: 502, body: expect.stringContaining("HTTP 503") });
  await lab.untilPrints("nas", "logs", "answered HTTP 503");
  await lab.followAdvice("connections are refused");

  const refusal = "HTTP/1.1 413 Too Large\r\nContent-Length: 9\r\n\r\ntoo large";
  const strict = await tcpProgram((socket) => {
    socket.once("data", () => socket.write(refusal, () => socket.destroy()));
  });
  await lab.expose(strict, "--health tcp");
  const headers = { host: `notes.localhost:${lab.port}` };
  for (let round = 0; round < 10; round++) {
    const { text } = await upload({ port: lab.port, agent: false, method: "POST", headers });
    expect(text).toBe("too large");
  }
});
