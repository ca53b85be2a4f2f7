/** An HTTP service of one node behind the gateway of another. */
import type { RequestListener } from "node:http";
import { servicesSummary } from "../../../../src/features/programs/services/status.ts";
import { Cluster } from "./cluster.ts";
import { httpProgram } from "./fixture.ts";

/** Says what it got. */
export const mirror: RequestListener = (request, response) => {
  const chunks: Buffer[] = [];
  request.on("data", (chunk: Buffer) => chunks.push(chunk));
  request.on("end", () => {
    const { method, url, rawHeaders } = request;
    const body = Buffer.concat(chunks).toString();
    response.setHeader("set-cookie", ["a=1", "b=2"]);
    response.end(JSON.stringify({ method, url, rawHeaders, body }));
  });
};

export async function web(serve: RequestListener, answerMs = 5_000) {
  const cluster = await Cluster.start();
  const program = await httpProgram(serve);
  const provider = await cluster.services(0);
  const user = await cluster.services(1, { gateway: "127.0.0.1:0", answerMs });
  await provider.expose("notes", { tcp: program.address, http: true, allow: ["all"] });
  const gateway = servicesSummary(user).gateway ?? "";
  const port = gateway.split(":")[1] ?? "";
  return { cluster, program, provider, user, gateway, port, host: `notes.localhost:${port}` };
}
