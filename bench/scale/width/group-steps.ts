/** Steps in which members talk to each other: events, councils and services. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { until } from "../../../harness/daemon-process.ts";
import { openStreams } from "./key-steps.ts";
import { countUpTo, printedLines, type Stage, type Step } from "./stage.ts";

const publish = (s: Stage, topic: string, body: string): Promise<{ peers: number }> =>
  s.api.request("POST /v1/events/{topic}", { topic, type: "text/plain", body });

/** Also leaves 20 subscribers on the publisher, which do not read. */
export const publishEvents: Step = {
  name: "publish, beside 20 stalled subscribers",
  road: "API",
  prepare: (s) => openStreams(s, Array<string>(20).fill("/v1/events/topic")),
  run: async (s) => {
    const events = s.witness.client.stream("GET /v1/events/{topic}", {
      topic: "topic",
      signal: AbortSignal.timeout(120_000),
    });
    const received = countUpTo(s.items, events, ({ data }) => data !== "");
    await until("the subscription is known", async () => (await publish(s, "topic", "")).peers > 0);
    await s.each((at) => publish(s, "topic", s.value(at)), 1);
    return received;
  },
};

const council = "main";

export const createCouncil = (s: Stage): Promise<string> =>
  s.commandOn(0, "council", "create", council, "--voters", "n0,n1,n2");

export const putRegisters: Step = {
  name: "put a register",
  road: "API",
  run: (s) =>
    s.each(async (at) => {
      const input = { council, key: s.key(at), json: { value: s.value(at) } };
      const { value } = await s.api.request("PUT /v1/councils/{council}/registers/{key}", input);
      return value === s.value(at);
    }),
};

export const listRegisters: Step = {
  name: "cas ls",
  road: "command",
  run: (s) => s.commandOn(0, "cas", "ls"),
  count: printedLines,
};

export const takeLeases: Step = {
  name: "acquire and release a lease",
  road: "API",
  run: (s) =>
    s.each(async (at) => {
      const lease = { council, name: `lease-${at}` };
      const route = "/v1/councils/{council}/leases/{name}";
      const { token } = await s.api.request(`PUT ${route}`, { ...lease, json: {} });
      await s.api.request(`DELETE ${route}`, { ...lease, query: { token } });
    }),
};

/** Each connection carries one value to an echo server behind the other member, and back. */
export const useForward: Step = {
  name: "connect through a forward",
  road: "API",
  prepare: async (s) => {
    const echo = createServer({ allowHalfOpen: true }, (socket) => {
      socket.on("error", () => undefined).pipe(socket); // The client sees any loss.
    });
    await once(echo.listen(0, "127.0.0.1"), "listening");
    s.stepStack.defer(() => void echo.close());
    const { port } = echo.address() as AddressInfo;
    await s.commandOn(1, "service", "expose", "echo", "--tcp", `${port}`, "--allow", "all");
    await s.sync();
  },
  run: async (s) => {
    const input = { name: "echo", json: { listen: "127.0.0.1:0" } };
    const { listen } = await s.api.request("POST /v1/services/{name}/forwards", input);
    const port = Number(listen.split(":").at(-1));
    return s.each(async (at) => {
      const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).end(s.value(at));
      return (await text(socket)) === s.value(at);
    });
  },
};
