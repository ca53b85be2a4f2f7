import { type Static, Type } from "typebox";
import { defineRoute } from "../../../api/route.ts";
import { eventStream, jsonReply } from "../../../api/reply.ts";
import { LanPortView, Ok } from "../../../api/schema.ts";
import { openConnection } from "./connection.ts";
import { serviceLimits } from "./limits.ts";
import { parseSelection } from "./selection.ts";
import type { Services } from "./services.ts";
import { forwardStatus, lanGatewayView, listServices, serviceStatus } from "./status.ts";

const Count = Type.Integer({ minimum: 0 });
const NullableText = Type.Union([Type.String(), Type.Null()]);
const NullableMs = Type.Union([Type.Number(), Type.Null()]);
const Policy = Type.Union([
  Type.Literal("round-robin"),
  Type.Literal("least-connections"),
  Type.Literal("latency"),
  Type.Literal("hash"),
]);

const GatewayUrl = Type.Union([Type.String(), Type.Null()], {
  description: "address in the gateway; null without a gateway, and for services without HTTP",
});

const Problem = Type.Object({ message: Type.String(), fix: Type.String() });
const Unusable = Type.Optional(
  Type.Object(Problem.properties, { description: "why this node cannot use it; otherwise absent" }),
);

export const ServiceExpose = Type.Object(
  {
    tcp: Type.Optional(Type.String({ maxLength: 256, description: "such as 127.0.0.1:8080" })),
    remote: Type.Optional(Type.Boolean({ description: "allows `tcp` to name another host" })),
    unix: Type.Optional(Type.String({ maxLength: 256, description: "path of a socket" })),
    http: Type.Optional(Type.Boolean({ description: "whether the program speaks HTTP" })),
    allow: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 512 }), {
        maxItems: serviceLimits.allowRulesMax,
        description:
          "members that have access: all, tag:KEY, tag:KEY=VALUE, a name or a peer id; none by default",
      }),
    ),
    health: Type.Optional(Type.String({ maxLength: 1_100, description: "tcp, or http:/path" })),
    healthCodes: Type.Optional(
      Type.String({
        maxLength: 256,
        description: "HTTP statuses that pass, such as 200-399,401; 200-399 by default",
      }),
    ),
    healthTimeoutMs: Type.Optional(
      Type.Integer({ minimum: 1, maximum: serviceLimits.healthAnswerMsMax }),
    ),
    hostHeader: Type.Optional(
      Type.String({
        maxLength: 260,
        description: "what gateways and the check send as Host; all members see it",
      }),
    ),
    pool: Type.Optional(
      Type.Boolean({
        description:
          "shares the connections to this name with its other providers; true by default only with `weight`",
      }),
    ),
    weight: Type.Optional(Type.Integer({ minimum: 1, maximum: serviceLimits.serviceWeightMax })),
  },
  { title: "ServiceExpose", additionalProperties: false },
);
export type ServiceExpose = Static<typeof ServiceExpose>;

const AllowLan = Type.Optional(
  Type.Boolean({
    description: "lets every device of the LAN of `listen` in, with this member's access",
  }),
);

export const LanGatewayRequest = Type.Object(
  {
    listen: Type.String({ maxLength: 256, description: "a LAN address of this machine" }),
    allowLan: AllowLan,
    domain: Type.Optional(
      Type.String({
        maxLength: 128,
        description: "services are at NAME.DOMAIN (coterie.home.arpa)",
      }),
    ),
  },
  { title: "LanGatewayRequest", additionalProperties: false },
);
export type LanGatewayRequest = Static<typeof LanGatewayRequest>;

export const ServiceForward = Type.Object(
  {
    listen: Type.String({
      maxLength: 256,
      description:
        "loopback address, or with `allowLan` a LAN address; port 0 stands for any free port",
    }),
    policy: Type.Optional(Policy),
    allowLan: AllowLan,
  },
  { title: "ServiceForward", additionalProperties: false },
);
export type ServiceForward = Static<typeof ServiceForward>;

export const ServiceListItem = Type.Object(
  {
    name: Type.String(),
    http: Type.Boolean(),
    providers: Count,
    healthy: Type.Integer({
      minimum: 0,
      description: "providers that work for this node, or that it hosts for others",
    }),
    exposed: Type.Boolean({ description: "whether this node provides it" }),
    forwards: Type.Array(Type.String(), { description: "local addresses forwarded to it" }),
    url: GatewayUrl,
    problem: Unusable,
  },
  { title: "ServiceListItem" },
);
export type ServiceListItem = Static<typeof ServiceListItem>;

export const ServiceList = Type.Object(
  {
    services: Type.Array(ServiceListItem),
    gateway: NullableText,
    lan: Type.Optional(Type.Array(LanPortView, { description: "ports that let a LAN in" })),
    problems: Type.Array(Type.String(), { description: "configuration problems" }),
  },
  { title: "ServiceList" },
);
export type ServiceList = Static<typeof ServiceList>;

export const ForwardView = Type.Object(
  {
    name: Type.String(),
    peerId: Type.Optional(Type.String({ description: "the only provider that it uses" })),
    listen: Type.String(),
    policy: Policy,
    open: Count,
    problem: NullableText,
    lan: Type.Optional(LanPortView),
  },
  { title: "ForwardView" },
);
export type ForwardView = Static<typeof ForwardView>;

export const ServiceProvider = Type.Object(
  {
    peerId: Type.String(),
    name: NullableText,
    self: Type.Boolean(),
    http: Type.Boolean(),
    weight: Count,
    up: Type.Boolean({ description: "result of its own health checks" }),
    found: Type.Optional(Type.String({ description: "why they fail" })),
    status: Type.Union([
      Type.Literal("alive"),
      Type.Literal("suspect"),
      Type.Literal("failed"),
      Type.Literal("offline"),
    ]),
    separate: Type.Optional(
      Type.Boolean({ description: "true if only NAME@MEMBER leads to it; otherwise absent" }),
    ),
    obstacle: Type.Optional(
      Type.Union(
        [Type.Literal("forbidden"), Type.Literal("unhealthy"), Type.Literal("unreachable")],
        { description: "why it takes no connections from this node" },
      ),
    ),
    ejected: Type.Boolean({ description: "temporarily ejected after repeated failures" }),
    open: Count,
    requests: Count,
    failures: Count,
    latencyMs: NullableMs,
    p50Ms: NullableMs,
    p99Ms: NullableMs,
  },
  { title: "ServiceProvider" },
);
export type ServiceProvider = Static<typeof ServiceProvider>;

const CheckView = Type.Object({
  timeoutMs: Count,
  codes: NullableText,
  found: Type.Union([Type.String(), Type.Null()], { description: "the last result, if any" }),
  problem: Type.Optional(Problem),
});

export const ServiceStatus = Type.Object(
  {
    name: Type.String(),
    url: GatewayUrl,
    exposed: Type.Union([
      Type.Object({
        target: Type.String(),
        http: Type.Boolean(),
        allow: Type.Array(Type.String()),
        health: NullableText,
        check: Type.Optional(CheckView),
        hostHeader: Type.Optional(Type.String()),
        up: Type.Boolean(),
        pool: Type.Optional(Type.Boolean({ description: "true if it is in the pool" })),
        weight: Count,
        open: Count,
        tunnels: Count,
        refused: Count,
        bytesIn: Count,
        bytesOut: Count,
      }),
      Type.Null(),
    ]),
    forwards: Type.Array(ForwardView),
    providers: Type.Array(ServiceProvider, {
      description: "statistics cover the requests of this node only",
    }),
    problem: Unusable,
  },
  { title: "ServiceStatus" },
);
export type ServiceStatus = Static<typeof ServiceStatus>;

const DrainQuery = Type.Object({
  drainMs: Type.Optional(Type.Integer({ minimum: 0, maximum: serviceLimits.drainMsMax })),
});
const CheckQuery = Type.Object({
  check: Type.Optional(
    Type.Boolean({ description: "also connects to programs whose state is unknown" }),
  ),
});
const AcceptQuery = Type.Object({
  all: Type.Optional(Type.Boolean({ description: "even if they are not one pool" })),
});
const ListenQuery = Type.Object({ listen: Type.Optional(Type.String()) });

const ConnectionEvent = Type.Object({
  dataBase64: Type.Optional(Type.String({ description: "bytes from the service" })),
  end: Type.Optional(Type.Literal(true, { description: "it sends no more, but may still read" })),
});
const ServedShare = Type.Object({
  name: Type.String(),
  url: NullableText,
  plainUrl: Type.Union([Type.String(), Type.Null()], {
    description: "for programs that cannot resolve `url`; both are null without a gateway",
  }),
  lanUrl: Type.Optional(Type.String({ description: "where a LAN can read it" })),
});
export type ServedShare = Static<typeof ServedShare>;

function shareRoutes(services: Services) {
  return [
    defineRoute("GET /v1/gateway/shares", {
      summary: "List the shares that this node's gateway serves",
      response: { as: "json", schema: Type.Object({ shares: Type.Array(ServedShare) }) },
      handle: () =>
        jsonReply({ shares: services.shares.names.map((name) => services.servedShare(name)) }),
    }),
    defineRoute("PUT /v1/gateway/shares/{name}", {
      summary: "Serve a share over HTTP on the gateway",
      response: { as: "json", schema: ServedShare },
      handle: async ({ params: { name } }) => jsonReply(await services.serveShare(name)),
    }),
    defineRoute("DELETE /v1/gateway/shares/{name}", {
      summary: "Stop serving a share",
      response: { as: "json", schema: Ok },
      handle: ({ params: { name } }) =>
        services.unserveShare(name).then(() => jsonReply({ ok: true })),
    }),
  ];
}

function lanGatewayRoutes(services: Services) {
  return [
    defineRoute("PUT /v1/gateway/lan", {
      summary: "Open the gateway to the devices of a LAN, in place of an earlier one",
      body: { as: "json", schema: LanGatewayRequest },
      response: { as: "json", schema: LanPortView },
      handle: async ({ body }) =>
        jsonReply(lanGatewayView(await services.openLanGateway(body.value))),
    }),
    defineRoute("DELETE /v1/gateway/lan", {
      summary: "Close the gateway to the LAN",
      response: { as: "json", schema: Ok },
      handle: () => services.closeLanGateway().then(() => jsonReply({ ok: true })),
    }),
  ];
}

function connectionRoute({ connector, context }: Services) {
  return defineRoute("POST /v1/services/{name}/connections", {
    summary: "Connect to NAME or NAME@MEMBER: send the body, and stream what the service sends",
    body: { as: "stream", types: ["application/octet-stream"] },
    response: { as: "events", schema: ConnectionEvent },
    handle: async ({ params: { name }, body, signal }) => {
      const output = await openConnection(connector, parseSelection(name, context), body, signal);
      return eventStream(output, (item) => ({ data: JSON.stringify(item) }));
    },
  });
}

export function serviceRoutes(services: Services) {
  return [
    defineRoute("GET /v1/services", {
      summary: "List the services of the network",
      response: { as: "json", schema: ServiceList },
      handle: async () => {
        await services.inquire(services.registry.names().map((name) => ({ name })));
        return jsonReply(listServices(services));
      },
    }),
    defineRoute("GET /v1/services/{name}", {
      summary: "Get the providers of a service, and how this node exposes or forwards it",
      query: CheckQuery,
      response: { as: "json", schema: ServiceStatus },
      handle: async ({ params: { name }, query: { check } }) => {
        await services.inquire([parseSelection(name, services.context)], check);
        return jsonReply(serviceStatus(services, name, check));
      },
    }),
    defineRoute("POST /v1/services/{name}/accept", {
      summary: "Let a name lead to the members that provide it now, as after a service has moved",
      query: AcceptQuery,
      response: { as: "json", schema: ServiceStatus },
      handle: async ({ params: { name }, query: { all } }) => {
        await services.accept(name, all);
        return jsonReply(serviceStatus(services, name));
      },
    }),
    defineRoute("PUT /v1/services/{name}/exposure", {
      summary: "Expose a program on this machine to members, or replace the settings of a service",
      body: { as: "json", schema: ServiceExpose },
      response: { as: "json", schema: ServiceStatus },
      handle: async ({ params: { name }, body }) => {
        await services.expose(name, body.value);
        return jsonReply(serviceStatus(services, name));
      },
    }),
    defineRoute("DELETE /v1/services/{name}/exposure", {
      summary: "Stop exposing a service; answers when its tunnels are closed",
      query: DrainQuery,
      response: { as: "json", schema: Ok },
      handle: async ({ params: { name }, query: { drainMs } }) => {
        await services.withdraw(name, drainMs);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("POST /v1/services/{name}/forwards", {
      summary: "Forward a local port to a service, or with NAME@MEMBER to one provider",
      body: { as: "json", schema: ServiceForward },
      response: { as: "json", schema: ForwardView },
      handle: async ({ params: { name }, body }) =>
        jsonReply(forwardStatus(await services.forward(name, body.value))),
    }),
    defineRoute("DELETE /v1/services/{name}/forwards", {
      summary: "Remove one forward to a service, or all",
      query: ListenQuery,
      response: { as: "json", schema: Ok },
      handle: async ({ params: { name }, query: { listen } }) => {
        await services.unforward(name, listen);
        return jsonReply({ ok: true });
      },
    }),
    connectionRoute(services),
    ...shareRoutes(services),
    ...lanGatewayRoutes(services),
  ];
}
