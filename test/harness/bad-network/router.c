/*
 * The router of bad-network.ts. It reads packets from a TUN device, and writes them back late or not at all.
 * It is written in C because the timers of JavaScript count whole milliseconds.
 *
 * Each `struct order` on standard input sets one direction of one link. The router prints one byte when the device
 * exists, and one for each order that is in force. It ends with its input.
 */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

enum { MTU = 1500, HOSTS = 256, SOURCE_NET = 14, SOURCE_HOST = 15, TARGET_NET = 18, TARGET_HOST = 19 };
/* The router fails beyond this, because a loss that no order asked for would falsify a measurement. */
enum { WAITING_MAX = 100000 };
/* Due packets are sent after so many reads. */
enum { READS_MAX = 64 };
static const int64_t SECOND_NS = 1000000000;

struct order { uint32_t from, to, delay_us, loss_ppm, bytes_max; };
struct packet { TAILQ_ENTRY(packet) place; int64_t due_ns; ssize_t length; uint8_t bytes[]; };

static struct order links[HOSTS][HOSTS];
/* Sorted by due time. Packets of one link keep their order while its delay stays the same. */
static TAILQ_HEAD(queue, packet) waiting = TAILQ_HEAD_INITIALIZER(waiting);
static int waiting_count, device;

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * SECOND_NS + now.tv_nsec;
}

static void put(int file, const void *bytes, ssize_t length) {
  if (write(file, bytes, length) != length) err(1, "Cannot write");
}

static void hold(const uint8_t *bytes, ssize_t length, int64_t due_ns) {
  struct packet *packet = malloc(sizeof *packet + length);
  if (!packet || ++waiting_count > WAITING_MAX) errx(1, "Cannot hold %d packets", waiting_count);
  packet->due_ns = due_ns;
  packet->length = length;
  memcpy(packet->bytes, bytes, length);
  struct packet *before = TAILQ_LAST(&waiting, queue);
  while (before && before->due_ns > due_ns) before = TAILQ_PREV(before, queue, place);
  if (before) TAILQ_INSERT_AFTER(&waiting, before, packet, place);
  else TAILQ_INSERT_HEAD(&waiting, packet, place);
}

static void receive(void) {
  for (int count = 0; count < READS_MAX; count++) {
    uint8_t bytes[MTU];
    ssize_t length = read(device, bytes, MTU);
    if (length < 0 && errno == EAGAIN) return;
    if (length < 0) err(1, "Cannot read a packet");
    if (length <= TARGET_HOST || bytes[0] >> 4 != 4) continue;
    const struct order *link = &links[bytes[SOURCE_HOST]][bytes[TARGET_HOST]];
    if (link->bytes_max && length > link->bytes_max) continue;
    if (drand48() * 1e6 < link->loss_ppm) continue;
    /* The checksums are sums of 16-bit words, so this exchange keeps them. */
    uint8_t net = bytes[SOURCE_NET];
    bytes[SOURCE_NET] = bytes[TARGET_NET];
    bytes[TARGET_NET] = net;
    if (link->delay_us) hold(bytes, length, now_ns() + link->delay_us * 1000LL);
    else put(device, bytes, length);
  }
}

/* Returns the nanoseconds for which the router may sleep. */
static int64_t send_due(void) {
  for (struct packet *first; (first = TAILQ_FIRST(&waiting)); waiting_count--) {
    int64_t left_ns = first->due_ns - now_ns();
    if (left_ns > 0) return left_ns;
    put(device, first->bytes, first->length);
    TAILQ_REMOVE(&waiting, first, place);
    free(first);
  }
  return 60 * SECOND_NS;
}

static void obey(void) {
  struct order order;
  ssize_t length = read(STDIN_FILENO, &order, sizeof order);
  if (length == 0) exit(0);
  if (length != sizeof order || order.from >= HOSTS || order.to >= HOSTS) errx(1, "Cannot read an order");
  links[order.from][order.to] = order;
  put(STDOUT_FILENO, "\n", 1);
}

int main(int count, char **words) {
  if (count != 2) errx(64, "Usage: router DEVICE");
  struct ifreq request = { .ifr_flags = IFF_TUN | IFF_NO_PI };
  strncpy(request.ifr_name, words[1], IFNAMSIZ - 1);
  device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &request)) err(1, "Cannot make a TUN device");
  if (prctl(PR_SET_TIMERSLACK, 1)) err(1, "Cannot get exact timers");
  /* A real network does not wait for the CPU of its nodes. */
  if (nice(-20) == -1) warn("Cannot raise the priority, so delays grow under load");
  srand48(now_ns());
  put(STDOUT_FILENO, "\n", 1);
  struct pollfd files[] = { { .fd = device, .events = POLLIN }, { .fd = STDIN_FILENO, .events = POLLIN } };
  for (;;) {
    int64_t sleep_ns = send_due();
    struct timespec timeout = { sleep_ns / SECOND_NS, sleep_ns % SECOND_NS };
    if (ppoll(files, 2, &timeout, NULL) < 0) err(1, "Cannot wait for packets");
    if (files[0].revents) receive();
    if (files[1].revents) obey();
  }
}
