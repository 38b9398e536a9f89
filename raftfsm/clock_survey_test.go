package raftfsm

import (
	"testing"
	"time"
)

func TestMostAgreedOffset(t *testing.T) {
	const h = time.Hour
	for name, c := range map[string]struct {
		offsets     []time.Duration
		soFar, want time.Duration
	}{
		"a majority outvotes the elected node":            {[]time.Duration{0, h, h}, 0, h},
		"a majority outvotes the last leader":             {[]time.Duration{0, 0, h}, h, 0},
		"the last leader decides a tie":                   {[]time.Duration{0, h}, h, h},
		"the last leader decides a tie for this node":     {[]time.Duration{0, h}, 0, 0},
		"the time of the last leader alone is not chosen": {[]time.Duration{0, -h}, 24 * h, 0},
	} {
		if got := mostAgreedOffset(c.offsets, c.soFar); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
