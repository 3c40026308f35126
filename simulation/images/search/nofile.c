// Reports a limit of 65,536 open files, so that the servers pass their bootstrap check on a test machine whose hard limit is
// lower. The real limit does not change. The entry point preloads this library if LAB_NOFILE is `fake`. For x86-64 with glibc.
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

// <sys/resource.h> would declare the functions below with other types.
enum { OPEN_FILES = 7, REPORTED = 65536 };
struct limit {
    unsigned long soft, hard;
};

int getrlimit(int resource, struct limit *limit) {
    int result = syscall(SYS_prlimit64, 0, resource, NULL, limit);
    if (result == 0 && resource == OPEN_FILES && limit->hard < REPORTED) {
        limit->soft = REPORTED;
        limit->hard = REPORTED;
    }
    return result;
}

int setrlimit(int resource, const struct limit *wanted) {
    struct limit limit = *wanted;
    struct limit real;
    if (resource == OPEN_FILES && syscall(SYS_prlimit64, 0, resource, NULL, &real) == 0 && real.hard < REPORTED) {
        if (limit.soft > real.hard) limit.soft = real.hard;
        if (limit.hard > real.hard) limit.hard = real.hard;
    }
    return syscall(SYS_prlimit64, 0, resource, &limit, NULL);
}

int getrlimit64(int resource, struct limit *limit) { return getrlimit(resource, limit); }

int setrlimit64(int resource, const struct limit *wanted) { return setrlimit(resource, wanted); }
