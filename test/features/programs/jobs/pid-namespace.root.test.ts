// The product takes other paths as root, so these tests run as both users.
await import("./pid-namespace.test.ts");
