// The product takes other paths as root, so these tests run as both users.
await import("./hostile-jobs.slow.test.ts");
