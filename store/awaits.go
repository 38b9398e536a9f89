package store

import (
	"math"
	"slices"
)

// Forever is the end of a wait without a timeout. The due index has no entry for it.
const Forever int64 = math.MaxInt64

// The limits of the signals of one execution are those of its steps.
const (
	MaxSteps     = 1_000
	MaxStepName  = 128
	MaxStepBytes = 256 << 10
)

// awaitsKey returns the key awaits/{job}/{exec}.
func awaitsKey(job, exec string) []byte { return append(jobPrefix(prefixAwaits, job), exec...) }

// signalKey returns the key signals/{job}/{exec}/{name}.
func signalKey(job, exec, name string) []byte {
	return append(jobPrefix(prefixSignals, job), exec+"\x00"+name...)
}

// Awaits reads awaits/{job}/{exec}.
func (r records) Awaits(job, exec string) (*Awaits, error) {
	return read[Awaits](r.src, awaitsKey(job, exec))
}

// PutAwaits writes awaits/{job}/{exec}.
func (t *Tx) PutAwaits(job, exec string, a *Awaits) error { return t.Put(awaitsKey(job, exec), a) }

// DeleteAwaits removes awaits/{job}/{exec}.
func (t *Tx) DeleteAwaits(job, exec string) error { return t.Delete(awaitsKey(job, exec)) }

// SignalValue reads signals/{job}/{exec}/{name}.
func (r records) SignalValue(job, exec, name string) (*Payload, error) {
	return read[Payload](r.src, signalKey(job, exec, name))
}

// PutSignalValue writes signals/{job}/{exec}/{name}.
func (t *Tx) PutSignalValue(job, exec, name string, value []byte) error {
	return t.putUncached(signalKey(job, exec, name), &Payload{Data: value})
}

// DeleteSignalValue removes signals/{job}/{exec}/{name}.
func (t *Tx) DeleteSignalValue(job, exec, name string) error {
	return t.Delete(signalKey(job, exec, name))
}

// SignalNamed returns the signal with a name, nil if there is none. a may be nil.
func SignalNamed(a *Awaits, name string) *AwaitedSignal {
	if i := slices.IndexFunc(a.GetSignals(), func(s *AwaitedSignal) bool { return s.Name == name }); i >= 0 {
		return a.Signals[i]
	}
	return nil
}

// ListNamed returns the number of the list of children with a name, 0 if there is none. a may be nil.
func ListNamed(a *Awaits, name string) uint64 {
	if i := slices.IndexFunc(a.GetLists(), func(l *AwaitedList) bool { return l.Name == name }); i >= 0 {
		return a.Lists[i].Number
	}
	return 0
}
