package store

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
)

// FuzzJobHead holds the head of a job against the whole record.
func FuzzJobHead(f *testing.F) {
	for _, m := range []*Job{
		{}, {Version: 3, Deleted: true, Definition: &Definition{}},
		{Version: 1, Definition: &Definition{Handler: "h", Labels: []*Label{{Key: "a"}, {Key: "b", Value: "x"}}, Payload: []byte("p"), Retry: &Retry{Multiplier: 2}}},
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		head, job := &jobHeadDecoder{Job: &Job{}}, &Job{}
		bad := head.UnmarshalVT(b)
		if err := proto.Unmarshal(b, job); err != nil || misfit(job.ProtoReflect()) || len(job.ProtoReflect().GetUnknown()) > 0 {
			return // nobody writes these
		}
		again, err := proto.Marshal(job) // as records are written: each field once
		if err != nil || slices.Compare(again, b) != 0 {
			return
		}
		if bad != nil || head.JobHead.Version != job.Version || head.JobHead.Deleted != job.Deleted {
			t.Fatalf("%x: %+v, %v, want %v", b, head.JobHead, bad, job)
		}
		for _, l := range job.GetDefinition().GetLabels() {
			first := slices.IndexFunc(job.Definition.Labels, func(o *Label) bool { return o.Key == l.Key })
			if got := head.Label(l.Key); string(got) != job.Definition.Labels[first].Value || got == nil {
				t.Fatalf("label %q is %q in %v", l.Key, got, job)
			}
		}
		if head.Label("no such label \x00") != nil {
			t.Fatal("a label that is not there")
		}
	})
}
