/**
 * A seccomp filter for jobs, in classic BPF. It denies system calls that give access to the keys of the user who runs the daemon, that
 * allocate memory which belongs to no process, or that programs do not need and kernels have had many errors in.
 */

/** Numbers of add_key, bpf, io_uring_setup, keyctl, memfd_create, perf_event_open, request_key, shmget and userfaultfd. */
const denied = [
  { architecture: 0xc000_003e, calls: [248, 321, 425, 250, 319, 298, 249, 29, 323] }, // x86_64
  { architecture: 0xc000_00b7, calls: [217, 280, 425, 219, 279, 241, 218, 194, 282] }, // aarch64
];
/** 32-bit programs have other numbers, and are ended. */
const refusedArchitectures = [0x4000_0003, 0x4000_0028]; // i386, arm
/** The x32 ABI of x86_64 sets this bit in all numbers. */
const x32Bit = 0x4000_0000;

const load = 0x20;
const jumpIfEqual = 0x15;
const jumpIfAtLeast = 0x35;
const answer = 0x06;
const allow = 0x7fff_0000;
const killProcess = 0x8000_0000;
const failWithEnosys = 0x0005_0000 + 38;
const numberOffset = 0;
const architectureOffset = 4;

type Instruction = readonly [code: number, value: number, ifTrue?: number, ifFalse?: number];

/** The instructions as the kernel reads them, for little-endian machines. */
export function systemCallFilter(): Uint8Array {
  const program: Instruction[] = [[load, architectureOffset]];
  for (const architecture of refusedArchitectures) {
    program.push([jumpIfEqual, architecture, 0, 1], [answer, killProcess]);
  }
  for (const { architecture, calls } of denied) {
    const checks = calls.map((call, index): Instruction => {
      return [jumpIfEqual, call, calls.length - index, 0];
    });
    const block: Instruction[] = [
      [load, numberOffset],
      [jumpIfAtLeast, x32Bit, calls.length + 1, 0],
      ...checks,
      [answer, allow],
      [answer, failWithEnosys],
    ];
    program.push([jumpIfEqual, architecture, 0, block.length]);
    for (const instruction of block) program.push(instruction);
  }
  program.push([answer, allow]);
  return encode(program);
}

function encode(program: readonly Instruction[]): Uint8Array {
  const bytes = new Uint8Array(program.length * 8);
  const view = new DataView(bytes.buffer);
  for (const [index, [code, value, ifTrue = 0, ifFalse = 0]] of program.entries()) {
    view.setUint16(index * 8, code, true);
    view.setUint8(index * 8 + 2, ifTrue);
    view.setUint8(index * 8 + 3, ifFalse);
    view.setUint32(index * 8 + 4, value, true);
  }
  return bytes;
}
