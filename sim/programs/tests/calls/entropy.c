// Prints a number from libstdc++'s std::random_device, and whether cpuid offers rdrand or rdseed.
#include "show.h"
#include <cpuid.h>
#include <dlfcn.h>

int main(void) {
    // Calling the mangled names avoids the need for a C++ compiler.
    static long device[1024];
    struct { const char *text; size_t length, unused[2]; } token = {"default", 7};
    if (!dlopen("libstdc++.so.6", RTLD_NOW | RTLD_GLOBAL)) return 1;
    void (*initialize)(void *, void *) = dlsym(RTLD_DEFAULT,
        "_ZNSt13random_device7_M_initERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE");
    unsigned (*next)(void *) = dlsym(RTLD_DEFAULT, "_ZNSt13random_device9_M_getvalEv");
    initialize(device, &token);
    printf("%u\n", next(device));

    unsigned a, b, c, d;
    __cpuid(1, a, b, c, d);
    printf("sse2 %d, rdrand %d, ", !!(d & bit_SSE2), !!(c & bit_RDRND));
    __cpuid_count(7, 0, a, b, c, d);
    printf("rdseed %d\n", !!(b & bit_RDSEED));
}
