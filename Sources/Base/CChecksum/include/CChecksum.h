// CChecksum.h: everything the pure layers need from C: hardware CRC-32C and five C library functions.
//
// Checksum.swift in the Bytes module explains the algorithm and has a fallback for CPUs without a CRC-32C instruction.

#ifndef CCHECKSUM_H
#define CCHECKSUM_H

#include <stddef.h>
#include <stdint.h>

/// 1 if this processor has the instruction, otherwise 0.
int checksum_crc32c_has_instruction(void);

/// Returns the register (the inverted checksum) after `count` more bytes. Requires the instruction.
uint32_t checksum_crc32c_by_instruction(uint32_t reg, const uint8_t *bytes, size_t count);

// Every C library has these functions, but its Swift module has another name on each system, and does not exist in a
// browser. With these declarations, Bytes calls them directly and imports no such module.
void *calloc(size_t count, size_t size);
void free(void *memory);
char *getenv(const char *name);  // Only for the test switch in Poison.swift.
int memcmp(const void *one, const void *other, size_t count);
void *memset(void *memory, int byte, size_t count);

#endif
