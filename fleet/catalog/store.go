package catalog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/disk"
)

const readingsFile = "readings"

// storedLanes returns the lanes that have a file.
func storedLanes() []fleet.Lane { return []fleet.Lane{fleet.Inventory, fleet.Packages, fleet.Events} }

// load reads the catalogue's directory into memory. It goes on after an error, and returns the
// first one. It runs before other goroutines can use c.
func (c *Catalog) load() (firstErr error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		m := c.ensureMachine(entry.Name())
		for _, lane := range storedLanes() {
			stored, err := c.readLaneAtStart(entry.Name(), lane)
			firstErr = cmp.Or(firstErr, err)
			c.applyLane(m, lane, stored)
		}
		firstErr = cmp.Or(firstErr, c.loadSets(entry.Name()))
	}

	saved := &fleetv1.CatalogIndex{}
	firstErr = cmp.Or(firstErr, c.readFile(filepath.Join(c.dir, readingsFile), saved))
	for _, entry := range saved.GetMachines() {
		c.recordSeen(c.ensureMachine(entry.GetNode()), entry.GetLastSeen(), entry.GetReadings(), 0)
	}
	return firstErr
}

func (c *Catalog) lanePath(id string, lane fleet.Lane) string {
	return filepath.Join(c.dir, id, string(lane))
}

// readLane returns the content of a device's lane, which is empty if nothing is stored.
func (c *Catalog) readLane(id string, lane fleet.Lane) (*fleetv1.CatalogLane, error) {
	if set := c.setOf(id); set != nil {
		return set.readLane(id, lane)
	}
	stored := &fleetv1.CatalogLane{}
	return stored, c.readFile(c.lanePath(id, lane), stored)
}

// readLaneAtStart is like readLane, but decodes only the mark of the lanes of packages and events.
// That saves time, since the controller's start waits for it.
func (c *Catalog) readLaneAtStart(id string, lane fleet.Lane) (*fleetv1.CatalogLane, error) {
	if lane == fleet.Inventory {
		return c.readLane(id, lane)
	}

	const markField = 1
	// Decoding into an empty message leaves all fields as unknown bytes.
	raw := &emptypb.Empty{}
	stored := &fleetv1.CatalogLane{}
	err := c.readFile(c.lanePath(id, lane), raw)
	for fields := raw.ProtoReflect().GetUnknown(); len(fields) > 0; {
		number, _, size := protowire.ConsumeField(fields)
		if number == markField {
			return stored, proto.Unmarshal(fields[:size], stored)
		}
		fields = fields[size:]
	}
	return stored, err
}

// storeLane replaces a lane's file, and updates the machine in memory. The caller holds m.fileMu.
func (c *Catalog) storeLane(m *machine, id string, lane fleet.Lane, content *fleetv1.CatalogLane) error {
	if err := c.writeFile(c.lanePath(id, lane), content); err != nil {
		return err
	}
	c.applyLane(m, lane, content)
	return nil
}

// applyLane updates a machine's marks and summary from the content of a lane's file.
func (c *Catalog) applyLane(m *machine, lane fleet.Lane, content *fleetv1.CatalogLane) {
	if content.GetMark() == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	marks := map[string]*fleetv1.CatalogMark{}
	maps.Copy(marks, m.marks)
	marks[string(lane)] = content.GetMark()
	m.marks = marks

	s := c.editSummary(m)
	// Only a member's report shows that it is alive. A poller reports on dead devices too.
	if fleet.SourceOf(s.GetNode()) == "" {
		s.LastSeen = max(s.GetLastSeen(), content.GetMark().GetTime())
	}
	if lane == fleet.Inventory && content.GetInventory() != nil {
		c.inventoryVersion++
		summariseInventory(s, content.GetInventory(), content.GetMark().GetTime())
		s.ImportedSupportEnd = c.supportEnds.End(content.GetInventory().GetOs())
	}
}

// saveReadings writes the latest readings and LastSeen of all devices to the disk.
func (c *Catalog) saveReadings() {
	saved := &fleetv1.CatalogIndex{}
	c.mu.Lock()
	for id, m := range c.machines {
		saved.Machines = append(saved.Machines, &fleetv1.CatalogIndexEntry{Node: id, LastSeen: m.summary.GetLastSeen(), Readings: m.summary.GetReadings()})
	}
	c.mu.Unlock()

	if _, err := os.Stat(c.dir); err != nil {
		return // nobody has reported, or this machine has left the mesh and its files are gone
	}
	err := c.writeFile(filepath.Join(c.dir, readingsFile), saved)
	for _, set := range c.allSets() {
		err = cmp.Or(err, set.saveReadings())
	}
	if err != nil {
		c.log.Warn("could not save the latest readings", "err", err)
	}
}

// deleteFormerMachines deletes the state and the files of the machines that are not in the roster,
// and have been silent for removedRetention.
func (c *Catalog) deleteFormerMachines() {
	var gone []string
	now := c.clock.Earliest()

	c.mu.Lock()
	for id, m := range c.machines {
		lastActive := max(m.summary.GetLastSeen(), m.summary.GetReported())
		for lane, mark := range m.marks {
			if strings.HasPrefix(lane, devicesPrefix) { // a source may have nothing but its device set
				lastActive = max(lastActive, mark.GetTime())
			}
		}
		// An empty roster has not been filled yet, and does not show that any machine has left.
		if len(c.roster.GetMachines()) > 0 && c.roster.Machine(id) == nil && now.Sub(time.UnixMilli(lastActive)) > removedRetention {
			gone = append(gone, id)
			delete(c.machines, id)
		}
	}
	maps.DeleteFunc(c.sets, func(key setKey, _ *deviceSet) bool { return slices.Contains(gone, key.source) })
	c.mu.Unlock()

	for _, id := range gone {
		if err := os.RemoveAll(filepath.Join(c.dir, id)); err != nil {
			c.log.Warn("could not delete a former member's inventory", "err", err)
		}
	}
}

// readFile decodes a file, which holds a protobuf message followed by its CRC-32. A missing or
// damaged file is no error, and leaves into empty.
func (c *Catalog) readFile(path string, into proto.Message) error {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	end := len(data) - crc32.Size
	if end < 0 || binary.BigEndian.Uint32(data[end:]) != crc32.ChecksumIEEE(data[:end]) || proto.Unmarshal(data[:end], into) != nil {
		proto.Reset(into)
		c.log.Warn("skipped a damaged file", "path", path)
	}
	return nil
}

// writeFile replaces a file in the format of readFile, and records the result for Err.
func (c *Catalog) writeFile(path string, m proto.Message) error {
	data, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}

	// A member's file needs no sync of its directory: if a power cut undoes the write, the mark in
	// the same file is undone too, and the member sends the entry again. A poller's mark is in a
	// separate file, so a polled device's file must be durable before that mark is written.
	sync := disk.SyncFile
	if fleet.SourceOf(filepath.Base(filepath.Dir(path))) != "" {
		sync = disk.SyncFileAndDir
	}
	if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
		err = disk.Replace(path, binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data)), 0o600, sync)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.diskErr = err
	return err
}
