package store

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// recordsOf returns the content of a block with a record of some bytes for each key.
func recordsOf(size int, keys ...string) (content []byte) {
	for _, key := range keys {
		content = codec.AppendBytes(codec.AppendBytes(content, []byte(key)), codec.SealPayload([]byte(key), make([]byte, size)))
	}
	return content
}

// A block that the state machine has accepted must be one that every node can unpack.
func TestCheckBlocks(t *testing.T) {
	tx := open(t, Options{InMemory: true}).Begin()
	defer tx.Discard()
	const a, b, c = prefixJobs + "a", prefixJobs + "b", prefixJobs + "c"
	flipped := recordsOf(1, b)
	flipped[len(flipped)-1] ^= 1
	for name, tc := range map[string]struct {
		content []byte
		want    error
		text    string
	}{
		"good":             {recordsOf(1, b, c), nil, ""},
		"empty":            {nil, ErrCorrupt, "claims 0 bytes"},
		"too large":        {recordsOf(MaxRecord/2+codec.MaxKey, b, c), ErrCorrupt, "claims"},
		"cut off":          {recordsOf(1, b)[:3], ErrCorrupt, "ends within a record"},
		"flipped":          {flipped, ErrCorrupt, ""},
		"descending":       {recordsOf(1, c, b), ErrCorrupt, "not in order"},
		"staged before":    {recordsOf(1, a), ErrCorrupt, "not in order"},
		"long key":         {recordsOf(1, b+strings.Repeat("x", codec.MaxKey)), ErrCorrupt, "too large"},
		"large record":     {recordsOf(MaxRecord, b), ErrCorrupt, "too large"},
		"session":          {recordsOf(1, b, prefixNodes+"a"), ErrFormat, ""},
		"query index":      {recordsOf(1, b, prefixOrder+"a"), ErrFormat, ""},
		"key without kind": {recordsOf(1, ""), ErrFormat, ""},
	} {
		last, err := tx.CheckBlocks([][]byte{s2.Encode(nil, tc.content)}, []byte(a))
		if !errors.Is(err, tc.want) || err == nil && string(last) != c || err != nil && !strings.Contains(err.Error(), tc.text) {
			t.Errorf("%s: up to %q, %v", name, last, err)
		}
	}
	for key, want := range map[string]error{prefixOrder + "a": nil, prefixNodes + "a": ErrFormat} {
		if _, err := tx.CheckIndexedBlocks([][]byte{s2.Encode(nil, recordsOf(1, b, key))}, nil); !errors.Is(err, want) {
			t.Errorf("with the query index, %s: %v", key, err)
		}
	}
	if last, err := tx.CheckBlocks(nil, []byte(a)); string(last) != a || err != nil {
		t.Errorf("a part without blocks: up to %q, %v", last, err)
	}
}

// Each record of a backup goes either in a block or beside the blocks, and a block is never empty.
func TestBlocksAndTheRestAreABackup(t *testing.T) {
	s := open(t, Options{InMemory: true})
	if blocks := loadableBlocks(t, s); len(blocks) > 0 {
		t.Errorf("an empty state has %d blocks", len(blocks))
	}
	change(t, s, func(tx *Tx) error {
		return errors.Join(tx.PutJob("a", &Job{}), tx.PutActive("a", "x", &Active{}), tx.PutSession("node", &Session{}))
	})
	var all, parts []string
	collect := func(to *[]string) func(key, _ []byte) error {
		return func(key, _ []byte) error {
			*to = append(*to, string(key))
			return nil
		}
	}
	err := s.View(func(r *Reader) error {
		return errors.Join(r.Loadable(collect(&all)), r.LoadableBesideBlocks(collect(&parts)),
			r.LoadableBlocks(func(block []byte) error { return new(blockReader).each(block, collect(&parts)) }))
	})
	if slices.Sort(parts); err != nil || len(all) != 2 || !slices.Equal(parts, all) {
		t.Errorf("the parts have %q of %q: %v", parts, all, err)
	}
}

// The state machine counts the work in each part of a backup, and must not count that of another part.
func TestBetween(t *testing.T) {
	tx := open(t, Options{InMemory: true}).Begin()
	defer tx.Discard()
	for _, id := range []string{"a", "b", "c", "d"} {
		if err := tx.PutJob(id, &Job{}); err != nil {
			t.Fatal(err)
		}
	}
	got := ""
	err := tx.Between([]byte(prefixJobs+"b"), []byte(prefixJobs+"c")).Jobs("", func(id string, _ func() (*Job, error)) (bool, error) {
		got += id
		return true, nil
	})
	if got != "bc" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
