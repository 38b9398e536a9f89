package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
)

// tools work without the running scheduler, on files or on the state as it was built.
var tools = []call{
	{
		name: "due times of a schedule", grows: true, command: "next @hourly --count {many}",
		inGo: func(e *env) error {
			return exactly(e.many)(len(chronos.Cron("@hourly").NextN(time.Now(), e.many)), nil)
		},
	},
	{
		name: "read a job file", grows: true, prepare: writeJobFile, command: "check {scratch}/{name}.json",
		inGo: func(e *env) error {
			data, err := os.ReadFile(e.file() + ".json")
			return errors.Join(err, errOf(jobfile.Parse(bytes.NewReader(data))))
		},
	},
	{name: "read a stopped directory", grows: true, command: "runs --dir {stopped}"},
	{
		name: "open and close", grows: true,
		prepare: func(e *env) error {
			return errors.Join(os.CopyFS(e.file(), os.DirFS(e.stopped)), with(e.file(), nothing)) // the first start on a copy checks more
		},
		inGo: func(e *env) error { return with(e.file(), nothing) },
	},
	{name: "verify a backup", grows: true, prepare: writeBackup, command: "backups verify {scratch}/stopped.backup"},
	{
		name: "restore", grows: true, prepare: writeBackup,
		inGo: func(e *env) error {
			backup, err := os.Open(e.backupFile())
			if err != nil {
				return err
			}
			defer backup.Close()
			return with(e.file(), func(s *chronos.Scheduler) error { return s.Restore(e.ctx, backup) })
		},
	},
}

func (e *env) file() string { return filepath.Join(e.scratch, e.name) }

func (e *env) backupFile() string { return filepath.Join(e.scratch, "stopped.backup") }

// with calls fn with a scheduler on a directory.
func with(dir string, fn func(*chronos.Scheduler) error) error {
	s, err := chronos.New(options(dir))
	if err != nil {
		return err
	}
	return errors.Join(fn(s), s.Close())
}

func nothing(*chronos.Scheduler) error { return nil }

func writeJobFile(e *env) error {
	data, err := json.Marshal(object{"jobs": each(e.many, func(i int) object {
		return object{"id": fmt.Sprint("report-", i), "handler": "mail", "schedule": yearly}
	})})
	return errors.Join(err, os.WriteFile(e.file()+".json", data, 0o600))
}

// writeBackup writes a backup of the state as it was built, unless that exists.
func writeBackup(e *env) error {
	if _, err := os.Stat(e.backupFile()); err == nil {
		return nil
	}
	backup, err := os.Create(e.backupFile())
	if err != nil {
		return err
	}
	dir := e.file() + ".source"
	return errors.Join(os.CopyFS(dir, os.DirFS(e.stopped)), with(dir, func(s *chronos.Scheduler) error { return s.Backup(e.ctx, backup) }), backup.Close())
}
