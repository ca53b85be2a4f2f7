/** Keeps a new member from answering with a part of the network's state: requests wait for its first sync, and then fail with the reason. */
import type { Route, RouteName } from "../../api/route.ts";
import { humanDuration } from "../../cli/format.ts";
import { CoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { FeatureContext } from "./feature.ts";
import { type Problem, published, warning } from "./problem.ts";

type FirstSyncContext = Pick<FeatureContext, "admission" | "clock" | "net" | "node" | "state">;

/** Both end before a request's deadline, so that its client gets the reason. */
export const waitMsMax = { connected: 25_000, alone: 5_000 };
const pollMs = 20;

/** These writes have the same effect whatever the network has. */
const blindWrites: ReadonlySet<RouteName> = new Set([
  "PUT /v1/kv/{ns}/{key}",
  "POST /v1/kv/{ns}",
  "POST /v1/log/{ns}/{key}",
  "POST /v1/log/{ns}/{key}/lines",
]);

/** Routes without a namespace that list private namespaces, or choose one by its name. */
const ofDirectory: ReadonlySet<RouteName> = new Set([
  "GET /v1/namespaces",
  "GET /v1/folders",
  "POST /v1/folders/{name}",
  "PUT /v1/folders/{name}",
  "GET /v1/keepers",
]);

/** Routes without a namespace that list what else the network has, or choose by a name in it. */
const networkWide: ReadonlySet<RouteName> = new Set([
  "GET /v1/export",
  "POST /v1/import",
  "GET /v1/shares",
  "GET /v1/shares/{name}",
  "DELETE /v1/shares/{name}",
  "GET /v1/services",
  "GET /v1/councils",
  "POST /v1/councils/{council}",
]);

export const needsFirstSync = ({ name, path }: Route): boolean =>
  networkWide.has(name) ||
  ofDirectory.has(name) ||
  (path.includes("{ns}") && !blindWrites.has(name));

export function afterFirstSync(context: FirstSyncContext, route: Route): Route {
  const { firstSync } = context.node.sync;
  if (!firstSync.isFilling || !needsFirstSync(route)) return route;
  const handle: Route["handle"] = (request) => {
    if (!firstSync.isFilling) return route.handle(request);
    const isPrivate = ofDirectory.has(route.name) || namesOnlyPrivate(request);
    const isReady = (): boolean => (isPrivate ? firstSync.hasDirectory : !firstSync.isFilling);
    return until(isReady, context, request.signal).then(() => route.handle(request));
  };
  return { ...route, handle };
}

/** An untrusted member has all that such a request needs of the public state. */
function namesOnlyPrivate({ params, query }: Parameters<Route["handle"]>[0]): boolean {
  const { ns, into, namespaces }: Record<string, unknown> = Object.assign({}, query, params);
  const names = ns ?? into ?? namespaces;
  return typeof names === "string" && names.split(",").every((name) => name.startsWith("@"));
}

async function until(
  isReady: () => boolean,
  context: FirstSyncContext,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = context;
  const startMs = clock.monotonicMs();
  while (!isReady()) {
    if (clock.monotonicMs() - startMs > waitMsMax[hasSource(context) ? "connected" : "alone"]) {
      const { message, fix } = unfinished(context);
      throw new CoterieError("UNREACHABLE", message, { hint: fix });
    }
    await clock.sleep(pollMs, signal);
  }
}

function hasSource({ net, node }: FirstSyncContext): boolean {
  return net.connected().some((peer) => node.isClear(peer) || !node.sync.firstSync.hasDirectory);
}

/** A node that is not admitted has an error that says more. One that meets only a keeper needs no public keys until they are asked for. */
export function firstSyncProblems(context: FirstSyncContext): Problem[] {
  const { admission, node } = context;
  const { hasDirectory, isFilling } = node.sync.firstSync;
  const isPending = isFilling && (!hasDirectory || hasSource(context));
  return isPending && admission.isAdmitted ? [published(unfinished(context))] : [];
}

function unfinished(context: FirstSyncContext): Problem {
  const [cause, fix] = causeOf(context);
  return warning("FIRST_SYNC_PENDING", `this node has not finished its first sync: ${cause}`, fix);
}

function causeOf(context: FirstSyncContext): [cause: string, fix: string] {
  const { admission, node, state } = context;
  const behindMs = Math.max(...node.clocks.offsets().values());
  if (!admission.isAdmitted) return ["it is not admitted yet", "see why with: coterie status"];
  if (!hasSource(context) && node.sync.firstSync.hasDirectory) {
    return [
      "it has met only untrusted members, which have no public keys",
      "run it while a trusted member is online; if all are lost, remove each with: coterie members remove NAME",
    ];
  }
  if (!hasSource(context)) {
    return [
      "no member is reachable",
      "run it while another member is online; if all are lost, save what it has with: coterie backup FILE; then read that with: coterie export --from-backup FILE",
    ];
  }
  if (!node.disk.isWritable)
    return ["its disk is full or read-only", "see why with: coterie status"];
  if (state.quota.refusals().length > 0)
    return ["the network's state exceeds its quota", "raise the setting state.quota"];
  if (behindMs > limits.futureToleranceMs) {
    const cause = `its clock is ${humanDuration(behindMs)} behind that of a member`;
    return [cause, "correct the clock that is wrong"];
  }
  return ["it is still receiving the network's state", "wait for it with: coterie sync"];
}
