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

// load reads what it can, before anybody else has c.
func (c *Catalog) load() (first error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		m := c.ensure(entry.Name())
		for _, lane := range storedLanes() {
			held, err := c.readForIndex(entry.Name(), lane)
			first = cmp.Or(first, err)
			c.index(m, lane, held)
		}
		first = cmp.Or(first, c.loadSets(entry.Name()))
	}
	saved := &fleetv1.CatalogIndex{}
	first = cmp.Or(first, c.readFile(filepath.Join(c.dir, readingsFile), saved))
	for _, entry := range saved.GetMachines() {
		c.observe(c.ensure(entry.GetNode()), entry.GetLastSeen(), entry.GetReadings(), 0)
	}
	return first
}

func (c *Catalog) path(id string, lane fleet.Lane) string {
	return filepath.Join(c.dir, id, string(lane))
}

// read returns a lane's file, empty where there is none.
func (c *Catalog) read(id string, lane fleet.Lane) (*fleetv1.CatalogLane, error) {
	if set := c.setOf(id); set != nil {
		return set.read(id, lane)
	}
	held := &fleetv1.CatalogLane{}
	return held, c.readFile(c.path(id, lane), held)
}

// readForIndex decodes of packages and events only the mark: a controller's start
// waits for this.
func (c *Catalog) readForIndex(id string, lane fleet.Lane) (*fleetv1.CatalogLane, error) {
	if lane == fleet.Inventory {
		return c.read(id, lane)
	}
	const markField = 1
	raw := &emptypb.Empty{}
	held := &fleetv1.CatalogLane{}
	err := c.readFile(c.path(id, lane), raw)
	for fields := raw.ProtoReflect().GetUnknown(); len(fields) > 0; {
		number, _, size := protowire.ConsumeField(fields)
		if number == markField {
			return held, proto.Unmarshal(fields[:size], held)
		}
		fields = fields[size:]
	}
	return held, err
}

// store replaces a lane's file. The caller holds m.files.
func (c *Catalog) store(m *machine, id string, lane fleet.Lane, held *fleetv1.CatalogLane) error {
	if err := c.writeFile(c.path(id, lane), held); err != nil {
		return err
	}
	c.index(m, lane, held)
	return nil
}

// index brings memory into line with a lane's file.
func (c *Catalog) index(m *machine, lane fleet.Lane, held *fleetv1.CatalogLane) {
	if held.GetMark() == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	marks := map[string]*fleetv1.CatalogMark{}
	maps.Copy(marks, m.marks)
	marks[string(lane)] = held.GetMark()
	m.marks = marks
	s := c.revise(m)
	if fleet.SourceOf(s.GetNode()) == "" { // a poller reports on dead devices too
		s.LastSeen = max(s.GetLastSeen(), held.GetMark().GetTime())
	}
	if lane == fleet.Inventory && held.GetInventory() != nil {
		c.inventories++
		summarise(s, held.GetInventory(), held.GetMark().GetTime())
		s.ImportedSupportEnd = c.supportEnds.End(held.GetInventory().GetOs())
	}
}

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

// forget deletes the machines that left long ago.
func (c *Catalog) forget() {
	var gone []string
	now := c.clock.Earliest()
	c.mu.Lock()
	for id, m := range c.machines {
		last := max(m.summary.GetLastSeen(), m.summary.GetReported())
		for lane, mark := range m.marks {
			if strings.HasPrefix(lane, devicesPrefix) { // a source may have nothing but its device set
				last = max(last, mark.GetTime())
			}
		}
		if len(c.roster.GetMachines()) > 0 && c.roster.Machine(id) == nil && now.Sub(time.UnixMilli(last)) > keepGone {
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

// readFile leaves into empty where the file is missing or damaged. A file is a
// message followed by its CRC-32.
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

func (c *Catalog) writeFile(path string, m proto.Message) error {
	data, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	// If a power cut undoes this, the receipt goes back with it and the device sends again.
	// A poller's receipt is in another file, which must not outlast this one.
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
