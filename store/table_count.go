package store

// mostTables returns how many full tables a state may fill, in a process that may open that many files. Each table is an
// open file and a mapping, of which Linux allows a process 65,530.
func mostTables(openFiles uint64) int64 { return int64(min(16_384, openFiles/2)) }

// limitTableCount doubles the size of further tables if the state would have too many. Only then does a longer history
// need more memory. The caller holds g.writing.
func (s *Store) limitTableCount(g *generation) error {
	var bytes int64
	for _, level := range g.db.Levels() {
		bytes += level.Size
	}
	size := g.db.Opts().BaseTableSize
	if bytes/size <= s.opts.mostTables {
		return nil
	}
	if err := s.pauseLocked(g); err != nil {
		return err
	}
	g.fix.SetTableSize(2 * size)
	g.resumeLocked()
	return nil
}
