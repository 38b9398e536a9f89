package store

// IsOpener reports whether an item waits for a slot or a node in the name of a call. x may be nil.
func IsOpener(x *Execution) bool {
	return x.GetCallAt() != 0 && (x.Wait == Wait_WAIT_KEY || x.Wait == Wait_WAIT_ROOM)
}

// OpenerFor returns the key of the item that has last opened a call which would take x along, if the job's groups share calls.
func OpenerFor(st *Schedule, x *Execution) string {
	if len(x.DeclinedBy) > 0 {
		return st.GetDeclinedOpener()
	}
	return st.GetOpener()
}
