// The product takes other paths as root, so these tests run as both users.
await import("./program.slow.test.ts");
await import("./steps.slow.test.ts");
await import("./ipv6.slow.test.ts");
