package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/chronos-go/chronos/internal/disk"
)

const (
	// PeersFile is the name of the file that lists the members of a cluster after it has lost
	// its majority. A person puts it into the directory of each survivor.
	PeersFile    = "peers.json"
	peersApplied = "peers.json.applied" // its name when it has taken effect
	peersLimit   = 1 << 20              // bytes
)

// loadPeersFile reads peers.json, if the directory has one. After a cluster has lost most of its nodes, a
// person writes this file for each survivor. It lists the nodes that are the cluster's members from
// now on. A file with a mistake ends the start with a PeersError, and changes nothing.
func (r *recovery) loadPeersFile() error {
	path := filepath.Join(r.cfg.Dir, PeersFile)
	list, err := readPeersFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = r.checkPeers(list)
	}
	if err != nil {
		return &PeersError{Path: path, Reason: err.Error()}
	}
	r.newMembers = list
	return nil
}

// readPeersFile reads a peers file. It refuses one that other users may write, because the file
// decides who belongs to the cluster.
func readPeersFile(path string) (memberList, error) {
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("is not a regular file")
	case info.Mode().Perm()&0o022 != 0 && runtime.GOOS != "windows": // which has no such bits
		return nil, fmt.Errorf("others than its owner may write it (%v): chmod 600", info.Mode().Perm())
	case info.Size() > peersLimit:
		return nil, fmt.Errorf("has %d bytes of at most %d", info.Size(), peersLimit)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %v", err)
	}
	return decodePeers(content)
}

// decodePeers parses the content of a peers file. It refuses unknown fields, which are probably
// typing errors.
func decodePeers(content []byte) (memberList, error) {
	dec := json.NewDecoder(bytes.NewReader(content))
	dec.DisallowUnknownFields()
	var list memberList
	if err := dec.Decode(&list); err != nil {
		return nil, fmt.Errorf(`is not a JSON list of {"node": …, "addr": …, "worker": …}: %v`, err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("has something behind the list")
	}
	return list, nil
}

// checkPeers refuses a peers file that cannot be right, for example because it does not list this
// node.
func (r *recovery) checkPeers(list memberList) error {
	if r.cfg.Cluster == nil {
		return errors.New("is for a node of a cluster: set Options.Cluster, or move the file away")
	}
	if r.evidence.noUsableLog {
		return errors.New("this directory holds no state: the file is for nodes that survived; others join with an empty directory, without it")
	}
	seen := map[string]bool{}
	voters := 0
	for _, m := range list {
		switch {
		case !validName(m.Node):
			return fmt.Errorf("%q is not a node name", m.Node)
		case seen[m.Node]:
			return fmt.Errorf("node %q is listed twice", m.Node)
		case m.Addr == "" || len(m.Addr) > 255:
			return fmt.Errorf("the address of node %q has %d bytes; 1 to 255 are allowed", m.Node, len(m.Addr))
		case m.Node == r.nodeID && m.Worker != r.cfg.Cluster.Worker:
			return fmt.Errorf("worker is %t for node %q, Options.Cluster.Worker is %t: they have to agree", m.Worker, m.Node, r.cfg.Cluster.Worker)
		}
		seen[m.Node] = true
		if !m.Worker {
			voters++
		}
	}
	switch {
	case !seen[r.nodeID]:
		return fmt.Errorf("does not list this node, %q: it is not to take part; move the file away, and do not start this directory again", r.nodeID)
	case voters == 0:
		return errors.New(`lists no voter; remove "worker" from at least one node`)
	}
	return nil
}

// validName reports whether a text can be a node's name. Options.Node has the same rule.
func validName(name string) bool {
	for i, c := range []byte(name) {
		alphanumeric := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
		separator := c == '.' || c == '_' || c == '-' || c == '/'
		if allowed := alphanumeric || (separator && i > 0); !allowed {
			return false
		}
	}
	return name != "" && len(name) <= 128
}

// renamePeersFile marks peers.json as done, once the nodes that it lists are the cluster's members.
// If the process ends before that, the next start finds that the list is in force, and changes
// nothing.
func (r *recovery) renamePeersFile() error {
	if r.newMembers == nil {
		return nil
	}
	path := filepath.Join(r.cfg.Dir, PeersFile)
	if err := disk.Rename(path, filepath.Join(r.cfg.Dir, peersApplied)); err != nil {
		return fmt.Errorf("%s is in force, and has to be renamed: %w", path, err)
	}
	return errors.Join(r.crashPointForTests("renamed"), disk.SyncDir(r.cfg.Dir))
}
