/** The same work through `etcd3`, which speaks gRPC. Its types are not installed with ours. */
import { requireThat } from "../../../support/measurement.ts";
import {
  batchAt,
  type Call,
  type Driver,
  indexOfKey,
  indexOfValue,
  type Job,
  keyAt,
  requireAll,
  requireEqual,
  valueAt,
} from "./work.ts";

type Etcd = any;
type Pair = { readonly key: Buffer; readonly value: Buffer };

export async function etcdDriver(loader: string, url: string): Promise<Driver> {
  const { Etcd3 } = await (await import(loader)).load("etcd3");
  const etcd: Etcd = new Etcd3({
    hosts: url,
    grpcOptions: { "grpc.max_receive_message_length": -1 },
  });
  return {
    callsOf: (job) => callsOf(etcd, job),
    async consume({ scope, bytes }, tally, signal) {
      const watcher = await etcd.watch().prefix(`${scope}/`).create();
      watcher.on("put", ({ value }: Pair) => tally.add(indexOfValue(value, bytes)));
      watcher.on("delete", ({ key }: Pair) => tally.delete(indexOfKey(key.toString())));
      watcher.on("error", (error: unknown) => tally.fail(error));
      signal.addEventListener("abort", () => void watcher.cancel());
    },
    // A lock of `etcd3` fails if it is held, whereas a campaign waits.
    async withLease(name, work) {
      const campaign = await etcd.election(name).campaign("holder").wait();
      await work();
      await campaign.resign();
    },
  };
}

function callsOf(etcd: Etcd, { scope, bytes, items }: Job): Record<string, Call> {
  const pathAt = (index: number): string => `${scope}/${keyAt(index)}`;
  const putAt = (index: number): Etcd => etcd.put(pathAt(index)).value(valueAt(index, bytes));
  const reading =
    (serializable: boolean): Call =>
    async (index) => {
      const value = await etcd
        .get(pathAt(index % items))
        .serializable(serializable)
        .buffer();
      requireEqual(indexOfValue(value, bytes), index % items);
    };
  const held: (string | Buffer)[] = [];
  return {
    put: (index) => putAt(index).exec(),
    async write(index) {
      const success = batchAt(index).map((each) => ({
        request_put: { key: Buffer.from(pathAt(each)), value: Buffer.from(valueAt(each, bytes)) },
      }));
      requireEqual((await etcd.kv.txn({ success })).succeeded, true);
    },
    delete: (index) => etcd.delete().key(pathAt(index)).exec(),
    get: reading(true),
    linearizableGet: reading(false),
    async list() {
      const { kvs } = await etcd.getAll().prefix(`${scope}/`).serializable(true).exec();
      requireAll(
        kvs.map(({ value }: Pair) => indexOfValue(value, bytes)),
        items,
      );
    },
    async txn(index, lane) {
      const [path, value] = [pathAt(lane), valueAt(index, bytes)];
      const test =
        lane in held ? etcd.if(path, "Value", "==", held[lane]) : etcd.if(path, "Create", "==", 0);
      requireEqual((await test.then(etcd.put(path).value(value)).commit()).succeeded, true);
      held[lane] = value;
    },
    lock: (_index, lane) => etcd.lock(pathAt(lane)).do(() => undefined),
    memberList: async () =>
      requireThat((await etcd.cluster.memberList({})).members.length > 0, "etcd has members"),
  };
}
