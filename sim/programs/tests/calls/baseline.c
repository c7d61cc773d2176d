// Prints whether glibc and cpuid offer extensions beyond the baseline CPU.
#include <cpuid.h>
#include <stdio.h>
#include <sys/platform/x86.h>

int main(void) {
    printf("glibc %d\n", CPU_FEATURE_ACTIVE(ERMS) || CPU_FEATURE_ACTIVE(AVX512F));
    unsigned a, b, c, d;
    __cpuid_count(7, 0, a, b, c, d);
    printf("cpuid %d\n", b & (bit_ADX | bit_AVX512F | bit_SHA) || c & bit_VAES);
}
