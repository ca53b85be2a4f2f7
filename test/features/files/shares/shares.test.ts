import { expect, onTestFinished, test } from "vitest";
import { collect, startFixture } from "../../../support/api-server.ts";

test("a share is found by its name in either Unicode normal form", async () => {
  const { client, close } = await startFixture();
  onTestFinished(close);
  const [composed, decomposed] = ["á.txt".normalize("NFC"), "á.txt".normalize("NFD")];
  const share = async (name: string, replace: boolean) => {
    const body = async function* () {
      yield Buffer.from("text");
    };
    const type = "application/octet-stream";
    const query = { name, replace };
    const items = await collect(client.stream("PUT /v1/shares", { type, body: body(), query }));
    return items.at(-1)?.result?.name;
  };
  expect(await share(decomposed, false)).toBe(composed); // as macOS writes it
  expect(await share(composed, true)).toBe(composed);
  for (const name of [composed, decomposed]) {
    const { shares } = await client.request("GET /v1/shares/{name}", { name });
    expect(shares).toMatchObject([{ name: composed }]);
  }
  await client.request("DELETE /v1/shares/{name}", { name: decomposed });
  expect(await client.request("GET /v1/shares")).toEqual({ shares: [], pins: [] });
});

test("a name that two requests take at the same time goes to one of them", async () => {
  const { client, close } = await startFixture();
  onTestFinished(close);
  const type = "application/octet-stream";
  const share = async (text: string) => {
    const body = async function* () {
      yield Buffer.from(text);
    };
    await collect(client.stream("PUT /v1/shares", { type, body: body(), query: { name: "n" } }));
  };
  const results = await Promise.allSettled(["one", "two", "three"].map(share));
  const refused = results.filter(({ status }) => status === "rejected");
  expect(refused).toMatchObject([
    { reason: { code: "CONFLICT" } },
    { reason: { code: "CONFLICT" } },
  ]);
  expect((await client.request("GET /v1/shares")).shares).toHaveLength(1);
});
