import type { ForwardView, ServiceListItem, ServiceProvider, ServiceStatus } from "./routes.ts";
import { fullNames } from "../../../cli/author-names.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { humanBytes, humanDuration, plural, shortPeerId } from "../../../cli/format.ts";
import { listRules, type NameOf, sortedByName } from "../../../cli/member-names.ts";
import {
  choiceOption,
  parseCountOption,
  parseDurationOption,
  collectOption,
} from "../../../cli/options.ts";
import type { Column } from "../../../cli/table.ts";
import { asHostPort, isLoopbackHost, parseHostPort } from "../../../config/ip-endpoint.ts";
import { CoterieError, exitCodes } from "../../../core/errors.ts";
import { connectCommand } from "./connect-command.ts";
import { gatewayCommand } from "./lan/gateway-command.ts";
import { lanPortText } from "./lan/lan-text.ts";

export function serviceCommands(service: Command): void {
  service.synonyms({
    add: "expose",
    hide: "rm",
    info: "status",
    open: "forward",
    publish: "expose",
    share: "expose",
    show: "status",
    unexpose: "rm",
  });
  service
    .command("expose")
    .summary("expose a local program to members under a name")
    .description(
      "No member may connect unless --allow says so, not even this node. Running the command again replaces all settings, and closes the streams of members that are no longer allowed.",
    )
    .argument("<name>", "lower-case letters, digits and inner hyphens")
    .option("--tcp <address:port>", "where the program listens, such as 3000 or 127.0.0.1:3000")
    .option("--remote", "let --tcp name another host, such as a container or a device on the LAN")
    .option("--unix <path>", "the unix socket where the program listens")
    .option("--http", "the program speaks HTTP: add it to the gateway")
    .option(
      "--allow <member>",
      "a member's name or peer id, tag:NAME, tag:NAME=VALUE, or all (repeatable)",
      collectOption,
    )
    .option("--health <check>", "tcp or http:/path, checked every second")
    .option("--health-codes <codes>", "HTTP statuses that pass, such as 200-399,401 (200-399)")
    .option(
      "--health-timeout <time>",
      "how long a check may take, up to 1m (1s)",
      parseDurationOption,
    )
    .option("--host-header <host>", "what gateways and the check send as Host; all members see it")
    .option("--pool", "share the connections to this name with its other providers")
    .option("--weight <n>", "relative weight, 1 to 1000 (1); implies --pool", parseCountOption)
    .examples(
      "coterie service expose notes --tcp 3000 --http --allow all --health http:/",
      "coterie service expose db --unix /run/db.sock --allow owl --allow tag:role=app",
    )
    .run(expose);
  service
    .command("ls")
    .summary("list the services of the network")
    .description(
      "URLs lead to the gateway of this node. Some systems resolve names under localhost only in browsers; other programs can use: coterie service forward NAME --listen 127.0.0.1:8080",
    )
    .examples("coterie service ls")
    .run(ls);
  service
    .command("status")
    .summary("show the providers of a service: health, open streams, requests and latency")
    .description("Requests and latencies are those measured by this node.")
    .argument("<name>", "name of the service; NAME@MEMBER selects one provider")
    .option("--check", "fail unless a provider works for this node")
    .examples("coterie service status notes", "coterie service status db@nas --check")
    .run(status);
  service
    .command("accept")
    .summary("let a name lead to the members that provide it now")
    .description(
      "On this node, a name stays with the providers that it had at its first use, and with those that join them by --pool. Run this after a service has moved. It applies to forwards, connect and the gateway.",
    )
    .argument("<name>", "name of the service")
    .option("--all", "accept several providers although they are not one pool")
    .examples("coterie service accept db")
    .run(accept);
  service
    .command("forward")
    .summary("listen on a local port and forward connections to a service")
    .argument("<name>", "name of the service; NAME@MEMBER selects one provider")
    .option(
      "--listen <address:port>",
      "loopback address, such as 8080 or 127.0.0.1:8080; port 0 picks a free one (repeatable)",
      collectOption,
    )
    .option(
      "--allow-lan",
      "let --listen be a LAN address, and every device of that LAN in, with this member's access",
    )
    .addOption(
      choiceOption("--policy <policy>", "load-balancing policy (round-robin)", [
        "round-robin",
        "least-connections",
        "latency",
        "hash",
      ]),
    )
    .option("--remove", "remove the forward at --listen, or all forwards of the service")
    .examples(
      "coterie service forward notes --listen 127.0.0.1:8080",
      "coterie service forward notes --listen 192.168.1.5:8080 --allow-lan",
      "coterie service forward notes --remove",
    )
    .run(addForward);
  gatewayCommand(service.command("gateway"));
  connectCommand(service.command("connect"));
  service
    .command("rm")
    .summary("stop exposing a service on this node")
    .description("New connections are refused at once; open streams are closed after --drain.")
    .argument("<name>", "name of the service")
    .option("--drain <time>", "how long open streams may continue (500ms)", parseDurationOption)
    .examples("coterie service rm notes", "coterie service rm notes --drain 10s")
    .run(rm);
}

type ExposeOptions = {
  readonly tcp?: string;
  readonly remote?: boolean;
  readonly unix?: string;
  readonly http?: boolean;
  readonly allow?: readonly string[];
  readonly health?: string;
  readonly healthCodes?: string;
  readonly healthTimeout?: number;
  readonly hostHeader?: string;
  readonly pool?: boolean;
  readonly weight?: number;
};

async function expose(call: CommandContext, name: string, options: ExposeOptions): Promise<void> {
  const { client, out } = call;
  const { tcp, remote, unix, http = false, allow = [], pool, weight } = options;
  const { health, healthCodes, healthTimeout, hostHeader } = options;
  const json = {
    ...(tcp === undefined ? {} : { tcp }),
    ...(remote && { remote }),
    ...(unix === undefined ? {} : { unix }),
    http,
    allow,
    ...(health === undefined ? {} : { health }),
    ...(healthCodes === undefined ? {} : { healthCodes }),
    ...(healthTimeout === undefined ? {} : { healthTimeoutMs: healthTimeout }),
    ...(hostHeader === undefined ? {} : { hostHeader }),
    ...(pool && { pool }),
    ...(weight === undefined ? {} : { weight }),
  };
  const exposed = await client.request("PUT /v1/services/{name}/exposure", { name, json });
  if (out.json) return out.printJson(exposed);
  out.note(exposedNote(exposed, await fullNames(call)));
  if (exposed.providers.length > 1 && !exposed.exposed?.pool) {
    const others = namesOf(exposed.providers.filter(({ self }) => !self));
    out.note(`${name} is also provided by ${others}; ${name}@MEMBER selects one provider`);
    out.note(`to share the connections to ${name}, add --pool`);
  }
  noteCheck(call, exposed);
}

function namesOf(providers: readonly ServiceProvider[]): string {
  const names = providers.map(({ name, peerId }) => name ?? shortPeerId(peerId)).toSorted();
  return names.length > 5 ? plural(names.length, "member") : names.join(", ");
}

function noteProblem(call: CommandContext, { problem }: Pick<ServiceStatus, "problem">): void {
  if (problem === undefined) return;
  call.out.noteUnlessJson(`warning: ${problem.message}`);
  call.out.noteUnlessJson(call.runnable(problem.fix));
}

async function accept(
  call: CommandContext,
  name: string,
  { all }: { readonly all?: boolean },
): Promise<void> {
  const { client, out } = call;
  const query = all ? { all } : {};
  const answer = await client.request("POST /v1/services/{name}/accept", { name, query });
  if (out.json) return out.printJson(answer);
  if (answer.providers.length > 0) out.note(`${name} leads to ${namesOf(answer.providers)}`);
  noteProblem(call, answer);
}

function noteCheck(call: CommandContext, { exposed }: ServiceStatus): void {
  if (exposed?.check === undefined) return;
  const { codes, timeoutMs, found, problem } = exposed.check;
  const wanted = `${codes ?? "a connection"} within ${humanDuration(timeoutMs)}`;
  call.out.note(`health check ${exposed.health} (${wanted}): ${found ?? "no result yet"}`);
  if (problem === undefined) return;
  call.out.note(`warning: ${problem.message}`);
  call.out.note(call.runnable(problem.fix));
}

function exposedNote(
  { name, exposed }: Pick<ServiceStatus, "name" | "exposed">,
  nameOf: NameOf,
): string {
  const allow = exposed?.allow ?? [];
  const who = allow.length === 0 ? "no member yet (see --allow)" : listRules(nameOf, allow);
  return `${name} points to ${exposed?.target ?? "-"}; allowed: ${who}`;
}

const serviceColumns: readonly Column<ServiceListItem>[] = [
  { title: "SERVICE", plain: ({ name }) => name },
  { title: "PROVIDERS", plain: ({ providers }) => String(providers), right: true },
  {
    title: "HEALTHY",
    plain: ({ healthy }) => String(healthy),
    style: ({ healthy }) => (healthy === 0 ? "red" : "green"),
    right: true,
  },
  { title: "EXPOSED HERE", plain: ({ exposed }) => (exposed ? "yes" : "no") },
  { title: "FORWARDS", plain: ({ forwards }) => forwards.join(" ") || "-" },
  { title: "URL", plain: ({ url }) => url ?? "-" },
];

async function ls(call: CommandContext): Promise<void> {
  const { client, out } = call;
  const { services, ...rest } = await client.request("GET /v1/services");
  if (out.json) return out.printJson({ services, ...rest });
  await out.printTable(serviceColumns, services);
  for (const port of rest.lan ?? []) out.note(lanPortText(port));
  for (const problem of rest.problems) out.note(problem);
  for (const { healthy, problem } of services)
    if (healthy === 0 && problem) out.note(problem.message);
  const example = services.find(({ url }) => url !== null)?.name;
  if (example === undefined) return;
  const forward = call.commandLine(`service forward ${example} --listen 127.0.0.1:8080`);
  out.noteOnTerminal(`if a program cannot resolve ${example}.localhost: ${forward}`);
}

const latencyText = (value: number | null): string =>
  value === null ? "-" : `${value.toFixed(1)} ms`;

function healthOf(provider: ServiceProvider): string {
  const { status: memberStatus, up, obstacle, separate, ejected } = provider;
  if (memberStatus !== "alive") return memberStatus;
  if (obstacle !== undefined) return obstacle === "forbidden" ? "refused" : obstacle;
  if (!up) return "unhealthy";
  if (separate) return "separate";
  return ejected ? "ejected" : "healthy";
}

const providerColumns: readonly Column<ServiceProvider>[] = [
  { title: "PROVIDER", plain: ({ name, peerId }) => name ?? peerId, widthMax: 24 },
  {
    title: "HEALTH",
    plain: healthOf,
    style: (provider) => (healthOf(provider) === "healthy" ? "green" : "red"),
  },
  { title: "WEIGHT", plain: ({ weight }) => String(weight), right: true },
  { title: "OPEN", plain: ({ open }) => String(open), right: true },
  { title: "REQUESTS", plain: ({ requests }) => String(requests), right: true },
  { title: "FAILED", plain: ({ failures }) => String(failures), right: true },
  { title: "P50", plain: ({ p50Ms }) => latencyText(p50Ms), right: true },
  { title: "P99", plain: ({ p99Ms }) => latencyText(p99Ms), right: true },
  { title: "PEER", plain: ({ peerId }) => peerId, human: ({ peerId }) => shortPeerId(peerId) },
];

async function status(
  call: CommandContext,
  name: string,
  { check }: { readonly check?: boolean },
): Promise<number> {
  const query = check ? { check } : {};
  const answer = await call.client.request("GET /v1/services/{name}", { name, query });
  await printStatus(call, answer);
  return check && answer.problem !== undefined ? exitCodes.error : exitCodes.ok;
}

async function printStatus(call: CommandContext, answer: ServiceStatus): Promise<void> {
  const { out } = call;
  if (out.json) return out.printJson(answer);
  const nameOf = await fullNames(call);
  const named = answer.providers.map((each) => ({
    ...each,
    name: nameOf(each.peerId, each.name ?? ""),
  }));
  const providers = sortedByName(named);
  // Scripts keep the plain names, and the order of the peer ids.
  await out.printTable(providerColumns, out.tty ? providers : answer.providers);
  for (const line of localUseTexts(answer, nameOf)) out.noteOnTerminal(line);
  for (const { lan } of answer.forwards) if (lan) out.note(lanPortText(lan));
  for (const { name: member, self, found } of providers) {
    if (!self && found !== undefined) out.note(`health check on ${member}: ${found}`);
  }
  noteCheck(call, answer);
  if (answer.exposed?.check?.problem === undefined) noteProblem(call, answer);
}

/** What this node does with the service, beside using it. */
function localUseTexts({ url, exposed, forwards, name }: ServiceStatus, nameOf: NameOf): string[] {
  const lines = url === null ? [] : [`gateway: ${url}`];
  if (exposed !== null) {
    const { open, tunnels, refused, bytesIn, bytesOut, up } = exposed;
    lines.push(`here: ${exposedNote({ name, exposed }, nameOf)}${up ? "" : " (unhealthy)"}`);
    lines.push(
      `      ${open} open of ${plural(tunnels, "stream")}, ${refused} refused, ` +
        `${humanBytes(bytesIn)} in, ${humanBytes(bytesOut)} out`,
    );
  }
  return [...lines, ...forwards.map((forward) => `forward: ${forwardText(forward, nameOf)}`)];
}

function forwardText(
  { listen, peerId, policy, open, problem }: ForwardView,
  nameOf: NameOf,
): string {
  return (
    problem ??
    `${listen} (${peerId === undefined ? policy : `only ${nameOf(peerId)}`}), ${open} open`
  );
}

type ForwardOptions = {
  readonly listen?: readonly string[];
  readonly policy?: ForwardView["policy"];
  readonly allowLan?: boolean;
  readonly remove?: boolean;
};

function isLocal(address: string): boolean {
  return isLoopbackHost(parseHostPort(asHostPort(address, "localhost"))?.host ?? "");
}

async function addForward(
  call: CommandContext,
  name: string,
  { listen = [], policy, allowLan, remove }: ForwardOptions,
): Promise<void> {
  if (remove) return removeForward(call, name, listen);
  if (listen.length === 0) {
    throw new CoterieError("USAGE", "--listen is missing", {
      hint: "for example --listen 127.0.0.1:8080",
    });
  }
  const { client, out } = call;
  const forwards: ForwardView[] = [];
  for (const address of listen) {
    // With only loopback addresses, the flag is a mistake, which the daemon explains.
    const isLan = allowLan && (!isLocal(address) || listen.every(isLocal));
    const json = { listen: address, ...(policy && { policy }), ...(isLan && { allowLan }) };
    forwards.push(await client.request("POST /v1/services/{name}/forwards", { name, json }));
  }
  if (out.json) return out.printJson({ forwards });
  const answer = await client.request("GET /v1/services/{name}", { name });
  const reached = name.includes("@") ? [] : answer.providers.filter(({ separate }) => !separate);
  const where = reached.length > 0 ? ` on ${namesOf(reached)}` : "";
  for (const made of forwards) out.note(`${made.listen} forwards to ${name}${where}`);
  for (const { lan } of forwards) if (lan) out.note(lanPortText(lan));
  noteProblem(call, answer);
}

async function removeForward(
  { client, out }: CommandContext,
  name: string,
  listens: readonly string[],
): Promise<void> {
  const queries = listens.length === 0 ? [{}] : listens.map((listen) => ({ listen }));
  for (const query of queries) {
    await client.request("DELETE /v1/services/{name}/forwards", { name, query });
  }
  if (out.json) await out.printJson({ ok: true });
  else out.note(`no more forwards to ${[name, ...listens].join(" from ")}`);
}

async function rm(
  { client, out }: CommandContext,
  name: string,
  { drain: drainMs }: { readonly drain?: number },
): Promise<void> {
  const query = drainMs === undefined ? {} : { drainMs };
  const done = await client.request("DELETE /v1/services/{name}/exposure", { name, query });
  if (out.json) await out.printJson(done);
  else out.note(`${name} is no longer exposed on this node`);
}
