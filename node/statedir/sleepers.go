package statedir

func (f Files) sleepersPath() string { return f.dir.Path("sleepers") }

// Sleepers returns the gossip metadata of the machines that this controller knew to be asleep. It
// returns nil if the file is missing or damaged.
func (f Files) Sleepers() (metadata [][]byte) {
	if f.readJSON(f.sleepersPath(), &metadata) != nil {
		return nil
	}
	return metadata
}

// SaveSleepers replaces the stored gossip metadata of sleeping machines.
func (f Files) SaveSleepers(metadata [][]byte) error { return f.writeJSON(f.sleepersPath(), metadata) }
