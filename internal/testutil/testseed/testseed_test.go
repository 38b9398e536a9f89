package testseed

import "testing"

func TestRandDependsOnSeedAndName(t *testing.T) {
	t.Setenv(seedEnv, "")
	first := Rand(t).Uint64()
	if again := Rand(t).Uint64(); again != first {
		t.Errorf("the default seed gave %d, then %d", first, again)
	}
	t.Run("subtest", func(t *testing.T) {
		if Rand(t).Uint64() == first {
			t.Error("a subtest gets the numbers of its parent")
		}
	})
	t.Setenv(seedEnv, "2")
	if Seed(t) != 2 || Rand(t).Uint64() == first {
		t.Errorf("%s has no effect", seedEnv)
	}
}
