/* Group Replication finds itself among the members by the addresses of the network interfaces. All members here share one
   loopback interface, so this library shows a server one interface with its own address, from OWN_ADDRESS. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

union address {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct interface {
    struct ifaddrs entry;
    union address address;
    union address mask;
};

static int set_address(struct interface *own, const char *text) {
    if (strchr(text, ':')) {
        own->address.v6.sin6_family = AF_INET6;
        own->mask.v6.sin6_family = AF_INET6;
        memset(&own->mask.v6.sin6_addr, 0xff, 8);
        return inet_pton(AF_INET6, text, &own->address.v6.sin6_addr) == 1;
    }
    own->address.v4.sin_family = AF_INET;
    own->mask.v4.sin_family = AF_INET;
    own->mask.v4.sin_addr.s_addr = htonl(0xff000000);
    return inet_pton(AF_INET, text, &own->address.v4.sin_addr) == 1;
}

int getifaddrs(struct ifaddrs **list) {
    const char *text = getenv("OWN_ADDRESS");
    struct interface *own = calloc(1, sizeof *own);
    if (!own || !text || !set_address(own, text)) {
        free(own);
        return -1;
    }
    own->entry.ifa_name = "lo";
    own->entry.ifa_flags = IFF_UP | IFF_RUNNING;
    own->entry.ifa_addr = (struct sockaddr *)&own->address;
    own->entry.ifa_netmask = (struct sockaddr *)&own->mask;
    *list = &own->entry;
    return 0;
}

void freeifaddrs(struct ifaddrs *list) {
    free(list);
}
