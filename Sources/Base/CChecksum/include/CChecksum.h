// CChecksum.h: all that the pure layers need from C: an instruction for CRC-32C, and five functions of the C library.
//
// Checksum.swift in module Bytes explains the algorithm, and contains a version without the instruction.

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
