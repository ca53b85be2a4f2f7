/** Makes sure that no part of a route's input is dropped in silence. Runs in browsers too. */
import type { RouteName } from "../route.ts";
import { typeTagOf } from "../value-json.ts";
import { checkArguments, failingGenerator, refusal } from "./check-options.ts";
import { endWithReader } from "./end-with-reader.ts";
import { inputOptions, type OptionRow, promisedOptions } from "./option-table.ts";
import type { RawInput, UntypedClient } from "./request.ts";
import { type PutOptions, writeInputOf } from "./write-options.ts";

type Input = RawInput & PutOptions & { readonly dryRun?: unknown; readonly ifMatch?: string };

type Call = [route: RouteName, input?: Input | undefined];

/** A mistake fails the call as a refusal by the daemon would. */
export function withCheckedInput(client: UntypedClient): UntypedClient {
  return {
    request: async (...call) => client.request(call[0], checkInput(call)),
    requestBytes: async (...call) => client.requestBytes(call[0], checkInput(call)),
    stream: (...call) => checkedStream(call, client.stream),
    streamBytes: (...call) => checkedStream(call, client.streamBytes),
  };
}

function checkedStream<Item>(
  call: Call,
  open: (route: RouteName, input: RawInput) => AsyncIterable<Item>,
): AsyncIterable<Item> {
  try {
    const input = checkInput(call);
    return endWithReader((signal) => open(call[0], withSignal(input, signal)), input.signal);
  } catch (error) {
    return failingGenerator(error);
  }
}

/** Keeps inherited properties, which a spread would drop. */
function withSignal(input: RawInput, signal: AbortSignal): RawInput {
  return Object.create(input, { signal: { value: signal } }) as RawInput;
}

function rowOf(route: RouteName): OptionRow {
  const parameters: string[] = route.match(/(?<=\{)\w+/g) ?? [];
  const takes = [...parameters, ...inputOptions, ...(promisedOptions[route] ?? [])];
  return { after: 1, takes, advice: "a route's own options go in query or json" };
}

/** Moves the route's `promisedOptions` into `query`. Throws `BAD_REQUEST` for whatever else would not reach the daemon. */
function checkInput(call: Call): RawInput {
  const [route, given] = call;
  checkArguments(route, rowOf(route), call);
  const input = given ?? {};
  const queryType = typeTagOf(input.query ?? {});
  if (queryType !== "Object")
    throw refusal(route, `a query of type ${queryType}`, "give a plain object");
  if (input.json !== undefined && input.body !== undefined)
    throw refusal(route, "both json and body", "give one of them");
  if (route.startsWith("GET ") && (input.json ?? input.body) !== undefined)
    throw refusal(route, "a body", "its options go in query");
  const promised = promisedOptions[route] ?? [];
  if (promised.every((option) => input[option] === undefined)) return input;
  const { copies, ttlMs, dryRun, ifMatch, ...rest } = input;
  const { query, ...options } = writeInputOf({ ...rest, copies, ttlMs });
  const moved = { ...(!!dryRun && { dryRun: true }), ...(ifMatch !== undefined && { ifMatch }) };
  return { ...options, query: { ...rest.query, ...query, ...moved } };
}
