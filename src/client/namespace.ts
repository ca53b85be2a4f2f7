/** A handle of one namespace: the methods of `NodeClient`, without their first argument. Runs in browsers too. */
import { withCheckedArguments } from "../api/client/check-options.ts";
import { methodOptions } from "../api/client/option-table.ts";
import type { Fields } from "../api/plain-value.ts";
import type { FollowEvent, FollowOptions, KeyType } from "./follow.ts";
import type { NodeClient, Shape } from "./node-client.ts";

const boundMethods = [
  "get",
  "put",
  "delete",
  "write",
  "list",
  "getRecord",
  "updateRecord",
  "deleteRecord",
  "listRecords",
  "getCounter",
  "addToCounter",
  "deleteCounter",
  "listCounters",
  "addToSet",
  "removeFromSet",
  "isInSet",
  "listElements",
  "listSets",
  "appendToLog",
  "readLog",
  "deleteLog",
  "listLogs",
  "followLog",
] as const satisfies readonly (keyof NodeClient)[];

/** The types of key whose value is a `T`. */
const valueTypes = ["register", "record"] as const satisfies readonly KeyType[];

/** Only an expression can give type arguments to a method. */
declare const node: NodeClient;

type FieldsOf<T> = unknown extends T ? Fields : Extract<T, Shape>;

type TypedMethods<T> = {
  get: typeof node.get<T>;
  put: typeof node.put<T>;
  write: typeof node.write<T>;
  list: typeof node.list<T>;
  getRecord: typeof node.getRecord<FieldsOf<T>>;
  updateRecord: typeof node.updateRecord<FieldsOf<T>>;
  listRecords: typeof node.listRecords<FieldsOf<T>>;
  getCounter: typeof node.getCounter<number>;
  addToCounter: typeof node.addToCounter<number>;
  listCounters: typeof node.listCounters<number>;
  appendToLog: typeof node.appendToLog<T>;
  readLog: typeof node.readLog<T>;
  followLog: typeof node.followLog<T>;
};

type Bound<Method> = Method extends (namespace: string, ...rest: infer Rest) => infer Result
  ? (...rest: Rest) => Result
  : never;

/** One namespace, whose values, records and items of logs have the type `T`. That is not validated. */
export type Namespace<T = unknown> = {
  readonly [Name in (typeof boundMethods)[number]]: Bound<
    Name extends keyof TypedMethods<T> ? TypedMethods<T>[Name] : NodeClient[Name]
  >;
} & {
  /** Follows values and records, unless `types` selects others, so that each `value` is a `T`. */
  readonly follow: <Type extends KeyType = (typeof valueTypes)[number]>(
    options?: FollowOptions<Type>,
  ) => AsyncGenerator<FollowEvent<T, NoInfer<Type>>, void>;
};

export function bindNamespace<T>(client: NodeClient, name: string): Namespace<T> {
  const bound = boundMethods.map((method) => [
    method,
    (...rest: unknown[]): unknown => Reflect.apply(client[method], client, [name, ...rest]),
  ]);
  async function* follow(options: FollowOptions = {}): AsyncGenerator<FollowEvent, void> {
    yield* client.follow(name, { types: valueTypes, ...options });
  }
  return {
    ...Object.fromEntries(bound),
    follow: withCheckedArguments("follow", { ...methodOptions.follow, after: 0 }, follow),
  };
}
