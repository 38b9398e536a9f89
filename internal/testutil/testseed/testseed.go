// Package testseed gives tests random numbers from a fixed seed, so that the same commit makes the
// same choices. CHRONOS_TEST_SEED names another seed.
package testseed

import (
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

const (
	seedEnv     = "CHRONOS_TEST_SEED"
	defaultSeed = 1
)

// Seed returns the number in CHRONOS_TEST_SEED, or 1. If the test fails, it logs the seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(defaultSeed)
	if text := os.Getenv(seedEnv); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("%s: %v", seedEnv, err)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with %s=%d", seedEnv, seed)
		}
	})
	return seed
}

// Rand returns a generator for one goroutine. Its numbers depend on Seed and on the name of the
// test, so subtests differ from each other, and a test makes the same choices when it runs alone.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	name := fnv.New64a()
	_, _ = name.Write([]byte(t.Name())) // a hash returns no error
	return rand.New(rand.NewPCG(Seed(t), name.Sum64()))
}
