import { expect, test } from "vitest";
import { parseHealthCheck } from "../../../../src/features/programs/services/health-check.ts";
import { readLocalServices } from "../../../../src/features/programs/services/local-services.ts";
import { parseServiceRecord } from "../../../../src/features/programs/services/registry.ts";
import { fetchBy, httpProgram } from "./fixture.ts";
import { web } from "./web.ts";

const open = { http: true, allow: ["all"] };

test("a provider whose check times out is used only while no other is healthy", async () => {
  const { cluster, provider, gateway } = await web((_, response) => void response.end("fast"));
  const { address: tcp } = await httpProgram(({ url }, response) => {
    if (url !== "/hangs") response.end("slow");
  });
  const other = await cluster.services(2);
  await other.expose("notes", {
    ...open,
    tcp,
    pool: true,
    health: "http:/hangs",
    healthTimeoutMs: 50,
  });
  for (let round = 0; round < 8; round++)
    expect((await fetchBy(gateway, "notes")).body).toBe("fast");
  await provider.withdraw("notes", 0);
  expect((await fetchBy(gateway, "notes")).body).toBe("slow");
});

test("chosen codes apply strictly, and are stored", async () => {
  const { provider, program, gateway } = await web((_, reply) => void reply.writeHead(401).end());
  const check = { health: "http:/", healthCodes: "200,204", healthTimeoutMs: 9_000 };
  await provider.expose("notes", { ...open, ...check, tcp: program.address, hostHeader: "a.lan" });
  expect((await fetchBy(gateway, "notes")).body).toContain("answered HTTP 401");
  const { paths } = provider.context;
  expect((await readLocalServices(paths.services)).exposed).toEqual([...provider.exposed.values()]);
});

test.each([
  ...["", "ok", "400-200", "200,", "2000"].map((healthCodes) => ({
    health: "http:/",
    healthCodes,
  })),
  { health: "tcp", healthCodes: "200" },
  { healthTimeoutMs: 5 },
])("an invalid check is refused: %j", (settings) => {
  expect(() => parseHealthCheck(settings)).toThrow(
    expect.objectContaining({ code: "BAD_REQUEST" }),
  );
});

test("a member's record cannot put its own text into messages or headers", () => {
  const record = JSON.stringify({ up: false, found: "toString", hostHeader: "a\r\nb: c" });
  expect(parseServiceRecord(Buffer.from(record))).toEqual({ http: false, weight: 1, up: false });
});

test("a device that insists on its own host passes its check, and redirects to the gateway", async () => {
  const { provider, program, gateway, host } = await web(({ headers }, response) => {
    const status = headers.host === "printer.lan" ? 302 : 400;
    response.writeHead(status, { location: "http://printer.lan:80/login" }).end(headers.origin);
  });
  const settings = { ...open, tcp: program.address, health: "http:/" };
  await provider.expose("notes", { ...settings, hostHeader: "printer.lan" });
  const from = (origin: string) => fetchBy(gateway, "notes", { headers: { origin } });
  expect(await from(`http://${host}`)).toMatchObject({
    status: 302,
    headers: { location: `http://${host}/login` },
    body: "http://printer.lan",
  });
  expect((await from("http://other.example")).body).toBe("http://other.example");
  const asUrl = provider.expose("notes", { ...settings, hostHeader: "http://printer.lan/" });
  await expect(asUrl).rejects.toMatchObject({ code: "BAD_REQUEST" });
});
