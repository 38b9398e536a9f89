package store

// mostTables returns how many tables a state may fill before they grow, in a process that may open that many files. Each
// table is an open file and a mapping, of which Linux allows a process 65,530. Earlier tables may keep their size, so
// each doubling can add half this number.
func mostTables(openFiles uint64) int64 { return int64(max(min(openFiles, 65_536)/4, 1)) }

// limitTableCount doubles the size of further tables until the state would fit into mostTables. Only then does a longer
// history need more memory. The caller holds g.writing.
func (s *Store) limitTableCount(g *generation) error {
	var bytes int64
	for _, level := range g.db.Levels() {
		bytes += level.Size
	}
	current := g.db.Opts().BaseTableSize
	size := current
	for bytes/size > s.opts.mostTables {
		size *= 2
	}
	if size == current || size == g.refusedTableSize {
		return nil
	}
	if err := s.pauseLocked(g); err != nil {
		return err
	}
	if !g.fix.SetTableSize(size) {
		g.refusedTableSize = size
	}
	g.resumeLocked()
	return nil
}
