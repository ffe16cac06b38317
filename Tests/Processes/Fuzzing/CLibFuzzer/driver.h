// driver.h: declares the function of libFuzzer that Main.swift calls.
//
// libFuzzer usually contains the `main` function of a program and calls one test function with a fixed name. Our
// program contains many decoders, so it has its own `main`, which selects the decoder and then starts libFuzzer.

#ifndef FUZZING_DRIVER_H
#define FUZZING_DRIVER_H

#include <stddef.h>
#include <stdint.h>

/// Runs the fuzzer with these arguments until it has finished. Calls `once` for each input.
int LLVMFuzzerRunDriver(int *count, char ***arguments, int (*once)(const uint8_t *bytes, size_t size));

#endif
