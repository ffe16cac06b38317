// crc32c.c: computes CRC-32C with the processor's own instruction.
//
// The instruction processes eight bytes and takes three cycles. Each step needs the result of the one before, so this
// loop processes 8 GB per second at 3 GHz. Three independent loops would be three times as fast, but need a table to
// combine their results. That is not worthwhile, because a disk is slower than one loop.

#include "CChecksum.h"

#if defined(__x86_64__)

#include <nmmintrin.h>

int checksum_crc32c_has_instruction(void) { return __builtin_cpu_supports("sse4.2") != 0; }

__attribute__((target("sse4.2")))
uint32_t checksum_crc32c_by_instruction(uint32_t reg, const uint8_t *bytes, size_t count) {
    uint64_t wide = reg;
    while (count >= 8) {
        uint64_t word;
        __builtin_memcpy(&word, bytes, 8);
        wide = _mm_crc32_u64(wide, word);
        bytes += 8;
        count -= 8;
    }
    uint32_t narrow = (uint32_t)wide;
    while (count > 0) {
        narrow = _mm_crc32_u8(narrow, *bytes++);
        count--;
    }
    return narrow;
}

#elif defined(__aarch64__) && (defined(__ARM_FEATURE_CRC32) || defined(__linux__))

#include <arm_acle.h>

#if defined(__ARM_FEATURE_CRC32)
// Every CPU we're compiling for has the instructions, as on macOS.
int checksum_crc32c_has_instruction(void) { return 1; }
#else
// Linux builds target ARMv8.0, where the instructions are optional, so we ask the kernel whether this CPU has them.
#include <sys/auxv.h>
int checksum_crc32c_has_instruction(void) { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
#endif

__attribute__((target("crc")))
uint32_t checksum_crc32c_by_instruction(uint32_t reg, const uint8_t *bytes, size_t count) {
    while (count >= 8) {
        uint64_t word;
        __builtin_memcpy(&word, bytes, 8);
        reg = __crc32cd(reg, word);
        bytes += 8;
        count -= 8;
    }
    while (count > 0) {
        reg = __crc32cb(reg, *bytes++);
        count--;
    }
    return reg;
}

#else

int checksum_crc32c_has_instruction(void) { return 0; }

uint32_t checksum_crc32c_by_instruction(uint32_t reg, const uint8_t *bytes, size_t count) {
    (void)bytes;
    (void)count;
    return reg;
}

#endif
