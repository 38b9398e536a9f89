package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

const reasonStrays = "the directory had files of another time than its log, as a copy over old files leaves them"

// survey has what belonging.go needs to know of a directory.
type survey struct {
	logEnd
	logID, nodeID string
	contents      *logContents // nil without hasTree
	salvage       *tornLog     // nil without isCopy
	snapshots     []*surveyedSnapshot
	doubtful      string // a stray snapshot that the log does not contradict; "" if there is none
}

type surveyedSnapshot struct {
	fileEnd
	name  string
	logID string // "" if it is damaged
	// mayBeSent reports whether it can come from a leader, in which case it outranks the log.
	mayBeSent bool
}

// findStrays sorts the files of a single node into those of its log and strays. It moves nothing.
func (r *recovery) findStrays() error {
	if r.cfg.AcceptLostWrites || r.hasTornTree {
		return nil
	}
	s := &r.survey
	s.state = store.SurveyFiles(r.cfg.Dir)
	for _, read := range []func(dir string) error{s.readSnapshots, s.readLog, s.readCopy, s.readWatermark} {
		if err := read(r.cfg.Dir); err != nil {
			return err
		}
	}
	isMember := r.cfg.Cluster != nil && (s.logID == r.cfg.Cluster.LogID || hasGrown(r.cfg.Dir))
	if !s.isCopy && (isMember || s.logID == "") { // the later steps report a log that cannot be read
		return nil
	}
	var strays []string
	for _, snapshot := range s.snapshots {
		switch v := s.judgeSnapshot(&snapshot.fileEnd); {
		case snapshot.logID != "" && snapshot.logID != s.logID:
			strays = append(strays, snapshot.name)
		case v != belongs && snapshot.mayBeSent:
			return nil
		case v == cannotTell:
			return s.errCannotTell(r.cfg.Dir, snapshot.name)
		case v == stray:
			strays = append(strays, snapshot.name)
			if snapshot.logID != "" && !snapshot.contradictsLog() {
				s.doubtful = snapshot.name
			}
		}
	}
	r.straySnapshots = strays
	r.strayFiles = s.state.Strays
	if len(strays)+len(r.strayFiles) > 0 { // else the store removes them
		r.strayFiles = slices.Concat(r.strayFiles, s.state.Generations)
	}
	if s.hasStrayWatermark() { // it goes first, because only the others show that it is a stray
		r.strayFiles = slices.Insert(r.strayFiles, 0, watermarkName)
	}
	return nil
}

// explainRefusal replaces the error of a start that cannot do without the strays, if one of them may belong to the log after all.
func (r *recovery) explainRefusal(err error) error {
	if r.survey.doubtful == "" || len(r.straySnapshots) == 0 {
		return err
	}
	return r.survey.errCannotTell(r.cfg.Dir, r.survey.doubtful)
}

// readSnapshots takes the positions from the names, which a damaged snapshot has, too.
func (s *survey) readSnapshots(dir string) error {
	snaps := &snapshotStore{dir: filepath.Join(dir, snapshotDir)}
	names, errNames := snaps.allNames()
	described, errList := snaps.listAll()
	if err := errors.Join(errNames, errList); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, snapshotTemp) {
			continue
		}
		found := &surveyedSnapshot{name: name}
		found.Position, found.takenAt = parseSnapshotName(name)
		found.stamp = readStamp(filepath.Join(snaps.dir, name))
		if i := slices.IndexFunc(described, func(m *raft.SnapshotMeta) bool { return m.ID == name }); i >= 0 {
			found.logID, _ = snaps.logIDOf(described[i])
			found.mayBeSent = found.stamp == entryStamp{} && isOfCluster(described[i].Configuration)
		}
		s.snapshots = append(s.snapshots, found)
	}
	return nil
}

func isOfCluster(conf raft.Configuration) bool {
	return len(conf.Servers) != 1 || !slices.Equal(conf.Servers, onlyMember(string(conf.Servers[0].ID)).Servers)
}

func (s *survey) note(e stampedEntry) {
	s.last = max(s.last, e.Index)
	for _, snapshot := range s.snapshots {
		snapshot.note(e)
	}
}

// readLog reads the tree of raft.db, without Bolt.
func (s *survey) readLog(dir string) error {
	contents, err := visitLog(filepath.Join(dir, logName), func(l *raft.Log) { s.note(stamped(l)) })
	if errors.Is(err, store.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	s.contents = contents
	s.hasTree = true
	s.last = contents.extent.last
	s.logID = contents.names.logID
	s.nodeID = contents.names.nodeID
	return nil
}

// readCopy finds out whether the directory is the copy of a running one, and then searches all pages of its log.
func (s *survey) readCopy(dir string) (err error) {
	original, isMarked := disk.CopiedFrom(dir)
	isOfOtherLog := s.logID != "" && s.logID != original.LogID
	hasGrownSince := hasGrown(dir) && !original.Grown // in formats 1 to 7, the mark stays when the node forms a cluster
	if !isMarked || isOfOtherLog || hasGrownSince {
		return nil
	}
	s.isCopy = true
	s.logID = original.LogID
	s.nodeID = original.Node
	if s.salvage, err = searchLog(filepath.Join(dir, logName)); err == nil && !s.hasTree {
		s.salvage.each(s.note)
	}
	return err
}

func (s *survey) readWatermark(dir string) error {
	if s.logID == "" {
		return nil
	}
	w, err := newWatermark(dir, s.logID, s.nodeID)
	if err != nil {
		return err
	}
	defer w.close()
	_, s.watermark, _ = w.read()
	s.mustReach = s.watermark
	file := &boltFile{f: w.raftDB}
	if h, err := file.newestMeta(); err == nil && file.hasBothMetas(h.pageSize) {
		s.hasMetas = true
		s.mustReach = w.lastEntryAtMost(h.txid)
	}
	return nil
}

// setAsideStrayFiles moves the strays that would keep the state or the log from opening.
func (r *recovery) setAsideStrayFiles() error { return r.setAside(r.strayFiles) }

// setAsideStraySnapshots moves the snapshots that are hidden until it is certain that the node can start without them.
func (r *recovery) setAsideStraySnapshots() error {
	var paths []string
	for _, name := range r.straySnapshots {
		paths = append(paths, filepath.Join(snapshotDir, name))
	}
	r.straySnapshots = nil
	return r.setAside(paths)
}

// setAsideStrayState replaces an open state by an empty one, if it is a stray. repairCopy does that for a copy, but not
// every copy is known as one: after "rsync --inplace" over the original directory, disk.CopiedFrom sees no copy.
func (r *recovery) setAsideStrayState() error {
	applied := r.state.Applied()
	end := &fileEnd{Position: Position{Term: applied.GetTerm(), Index: applied.GetIndex()}}
	if r.cfg.Cluster != nil || r.isRepairedCopy || r.state.LogID() != r.logID || r.survey.judgeState(end) == belongs {
		return nil
	}
	if err := r.closeState(); err != nil {
		return err
	}
	if err := r.setAside([]string{disk.StateDir}); err != nil {
		return err
	}
	return r.openState()
}

// setAside moves strays to quarantine, to the same place for all calls of a start.
func (r *recovery) setAside(paths []string) (err error) {
	if len(paths) == 0 {
		return nil
	}
	// The time of the last purge may be a stray, too, and would keep erased data in the files.
	if err := disk.RemoveDurably(filepath.Join(r.cfg.Dir, purgedName)); err != nil {
		return err
	}
	if _, errGone := os.Stat(r.straysMovedTo); errGone == nil {
		return diskError(disk.AddToQuarantine(r.straysMovedTo, r.cfg.Dir, paths))
	}
	if r.straysMovedTo, err = disk.Quarantine(r.cfg.Dir, paths, reasonStrays); err != nil {
		return diskError(err)
	}
	r.log.Warn("chronos: the directory has files of two times; starting from its log, and setting the others aside",
		"path", r.cfg.Dir, "index", r.survey.last, "moved_to", r.straysMovedTo,
		"advice", "if you have put a backup back, delete the moved files; they may have changes that the backup lacks")
	return nil
}
