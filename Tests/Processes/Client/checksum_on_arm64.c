// checksum_on_arm64.c: tests CPU feature detection, and compares arm64's CRC instructions with a bit-by-bit CRC-32C.
//
// test_platforms.py runs it in an emulator. It needs no C library, and reports by its exit status.

#include "CChecksum.h"

#include <sys/auxv.h>

// Every CPU that QEMU emulates has the CRC instructions, so we fake the kernel's feature bits to get one that doesn't.
static unsigned long features;
unsigned long getauxval(unsigned long type) { return type == AT_HWCAP ? features : 0; }

static uint32_t by_bits(uint32_t reg, const uint8_t *bytes, size_t count) {
    for (size_t place = 0; place < count; place++) {
        reg ^= bytes[place];
        for (int bit = 0; bit < 8; bit++) reg = reg >> 1 ^ (reg & 1 ? 0x82F63B78 : 0);
    }
    return reg;
}

static int first_failure(void) {
    features = ~(unsigned long)HWCAP_CRC32;
    if (checksum_crc32c_has_instruction()) return 1;
    features = HWCAP_CRC32;
    if (!checksum_crc32c_has_instruction()) return 2;

    if (~checksum_crc32c_by_instruction(~0u, (const uint8_t *)"123456789", 9) != 0xE3069283) return 3;
    static uint8_t bytes[108];
    for (size_t place = 0; place < sizeof bytes; place++) bytes[place] = (uint8_t)(place * 151 + 7);
    for (size_t start = 0; start < 8; start++) {
        for (uint32_t count = 0; count <= 100; count++) {
            if (checksum_crc32c_by_instruction(count, bytes + start, count) != by_bits(count, bytes + start, count)) return 4;
        }
    }
    return 0;
}

void _start(void) {
    long status = first_failure();
    // The system call exit.
    __asm__ volatile("mov x0, %0; mov x8, 93; svc 0" : : "r"(status) : "x0", "x8");
}
