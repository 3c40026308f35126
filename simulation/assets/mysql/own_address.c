/* Group Replication finds itself among the members by the addresses of the network interfaces. All members here share one
   loopback interface, so this library shows a server one interface with its own address, from OWN_ADDRESS. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>

struct interface {
    struct ifaddrs entry;
    struct sockaddr_in address;
    struct sockaddr_in mask;
};

int getifaddrs(struct ifaddrs **list) {
    const char *text = getenv("OWN_ADDRESS");
    struct interface *own = calloc(1, sizeof *own);
    if (!own || !text || inet_pton(AF_INET, text, &own->address.sin_addr) != 1) {
        free(own);
        return -1;
    }
    own->address.sin_family = AF_INET;
    own->mask.sin_family = AF_INET;
    own->mask.sin_addr.s_addr = htonl(0xff000000);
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
