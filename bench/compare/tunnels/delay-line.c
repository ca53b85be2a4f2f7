// Joins the TUN devices `near` and `far`, and delays each packet by the milliseconds in its
// argument. Many kernels lack netem, and the testnet's switch is slower than the tunnels under test.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { SLOTS = 1024 };
static struct packet { long long due_ns; int to, size; char bytes[65536]; } ring[SLOTS];

static long long now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static int open_device(const char *name) {
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  strcpy(request.ifr_name, name);
  int fd = open("/dev/net/tun", O_RDWR);
  if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0) err(1, "/dev/net/tun");
  return fd;
}

int main(int argc, char **argv) {
  long long delay_ns = atoll(argv[1]) * 1000000;
  struct pollfd fds[] = {{open_device("near"), POLLIN}, {open_device("far"), POLLIN}, {0, POLLIN}};
  unsigned head = 0, tail = 0;
  puts("ready");
  fflush(stdout);
  while (!fds[2].revents) { // The line ends with its standard input.
    long long now = now_ns();
    for (; head != tail && ring[head % SLOTS].due_ns <= now; head++) {
      struct packet *due = &ring[head % SLOTS];
      // EIO means that the device is not up yet.
      if (write(due->to, due->bytes, due->size) < 0 && errno != EIO) warn("a packet was lost");
    }
    struct timespec wait = {0, ring[head % SLOTS].due_ns - now};
    ppoll(fds, 3, head == tail ? NULL : &wait, NULL);
    for (int side = 0; side < 2; side++) {
      if (!(fds[side].revents & POLLIN) || tail - head == SLOTS) continue;
      struct packet *next = &ring[tail++ % SLOTS];
      next->size = read(fds[side].fd, next->bytes, sizeof next->bytes);
      next->to = fds[1 - side].fd;
      next->due_ns = now_ns() + delay_ns;
    }
  }
}
