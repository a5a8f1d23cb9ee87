package feed

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/changefeed"
	"warren/fleet/vulnerability"
	"warren/internal/disk"
	"warren/internal/rpc"
)

const (
	partSuffix = ".index"
	// attemptsFile holds the leader's last attempt to fetch each feed. Its name is also the journal
	// key for changes to the attempts.
	attemptsFile = "attempts"
	// downloadFile holds a downloaded feed while the leader reads it.
	downloadFile = "download"
)

// Config configures a Store.
type Config struct {
	// Dir is the store's own folder. It is created when there is something to store.
	Dir string
	// Roster names the controllers, and Peers reaches each as http://NODEID.
	Roster func() *fleet.Roster
	Peers  *http.Client
	// Changed is called with the current feeds when the store opens and after each change, one call
	// at a time.
	Changed func(*vulnerability.Feeds)
	Log     *slog.Logger
}

// Store keeps one controller's feed parts, each in its own file. A part is the index of one release
// of a distribution, of one month of Microsoft's feed, or of a whole other feed. A Store is safe
// for concurrent use.
type Store struct {
	cfg Config
	// epoch is the change feed's epoch, chosen at random each time the store is opened.
	epoch uint64
	feeds atomic.Pointer[vulnerability.Feeds]
	// damaged is set when a file cannot be read. Run clears it and scans all files again.
	damaged atomic.Bool

	// writeMu is held while a file is replaced, until Config.Changed has returned.
	writeMu sync.Mutex

	mu sync.Mutex
	// headers maps a part's file name to its header, and attempts maps a feed's name to the last
	// attempt to fetch it. The values of both maps are immutable.
	headers  map[string]*fleetv1.FeedPartHeader
	attempts map[string]*fleetv1.FeedAttempt
	journal  changefeed.Journal[string]
}

// Open returns the store in cfg.Dir. A file that cannot be read counts as missing.
func Open(cfg Config) *Store {
	cfg.Log = cfg.Log.With("part", "feeds")
	s := &Store{cfg: cfg, epoch: rand.Uint64(), attempts: map[string]*fleetv1.FeedAttempt{}}
	_ = os.Remove(s.filePath(downloadFile)) // a crash may have left it

	var saved fleetv1.FeedAttempts
	if content, err := os.ReadFile(s.filePath(attemptsFile)); err == nil && proto.Unmarshal(content, &saved) == nil {
		for _, attempt := range saved.GetAttempts() {
			s.attempts[attempt.GetFeed()] = attempt
		}
	}
	s.recordChange(attemptsFile)

	s.scanFiles()
	return s
}

func (s *Store) filePath(name string) string { return filepath.Join(s.cfg.Dir, name) }

func partFileName(feed, release string) string {
	return strings.TrimSuffix(feed+"-"+release, "-") + partSuffix
}

// isRelease reports whether text can name a release or a month, and so be part of a file's name.
func isRelease(text string) bool {
	const maxLength = 10
	return text != "" && len(text) <= maxLength && strings.Trim(text, "0123456789.-") == ""
}

// isPartName reports whether feed and release are a valid name for a part.
func isPartName(feed, release string) bool {
	return slices.Contains(vulnerability.FeedNames(), feed) && (release == "" || isRelease(release))
}

// scanFiles rebuilds the store's list of parts from the files in its folder, and skips damaged
// files.
func (s *Store) scanFiles() {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()

	headers := map[string]*fleetv1.FeedPartHeader{}
	entries, _ := os.ReadDir(s.cfg.Dir) // the folder does not exist until the first part is stored
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), partSuffix) {
			continue
		}
		if part, err := s.readPart(entry.Name()); err == nil {
			headers[entry.Name()] = part.GetHeader()
		} else {
			s.cfg.Log.Warn("skipped a damaged file", "path", s.filePath(entry.Name()), "err", err)
		}
	}

	s.mu.Lock()
	s.headers = headers
	s.mu.Unlock()
	for name := range headers {
		s.recordChange(name)
	}
	s.publishFeeds()
}

// readPart reads the part in the named file, and verifies its digest.
func (s *Store) readPart(name string) (*fleetv1.FeedPart, error) {
	content, err := os.ReadFile(s.filePath(name))
	if err != nil {
		return nil, err
	}

	part := &fleetv1.FeedPart{}
	if err := proto.Unmarshal(content, part); err != nil {
		return nil, err
	}
	return part, checkDigest(part)
}

func checkDigest(part *fleetv1.FeedPart) error {
	if digest := sha256.Sum256(part.GetIndex()); !bytes.Equal(digest[:], part.GetHeader().GetDigest()) {
		return errors.New("its index does not match its checksum")
	}
	return nil
}

func (s *Store) loadIndex(header *fleetv1.FeedPartHeader) (*fleetv1.FeedIndex, error) {
	index := &fleetv1.FeedIndex{}
	part, err := s.readPart(partFileName(header.GetFeed(), header.GetRelease()))
	if err == nil {
		err = proto.Unmarshal(part.GetIndex(), index)
	}
	if err != nil {
		s.damaged.Store(true)
		return nil, err
	}
	return index, nil
}

// recordChange adds the named file to the journal, from which other controllers learn of changes.
func (s *Store) recordChange(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.journal.Add(name, s.journal.Version()+1)
}

// publishFeeds builds a new vulnerability.Feeds from the stored parts, and passes it to
// Config.Changed. The caller holds s.writeMu.
func (s *Store) publishFeeds() {
	s.mu.Lock()
	headers := slices.Collect(maps.Values(s.headers))
	s.mu.Unlock()

	feeds := vulnerability.NewFeeds(headers, s.loadIndex)
	s.feeds.Store(feeds)
	s.cfg.Changed(feeds)
}

// storedHeader returns the header of a stored part, or nil.
func (s *Store) storedHeader(feed, release string) *fleetv1.FeedPartHeader {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.headers[partFileName(feed, release)]
}

// Put stores a part that was fetched or imported at the time now, and returns its header. Unless
// force is true, Put refuses a part whose source file is older or much smaller than that of the
// stored part.
func (s *Store) Put(part *fleetv1.FeedPart, force bool, now time.Time) (*fleetv1.FeedPartHeader, error) {
	s.DropRemoved()
	header := proto.CloneOf(part.GetHeader())
	if err := checkPart(part); err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "the same version of warren as on the controllers", "the index of the feed cannot be used: %w", err)
	}
	if time.UnixMilli(header.GetAsOf()).Sub(now) > clockSlack {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "again once the clocks are right", "by the controller's clock, the newest date in %s is in the future", describePart(header))
	}

	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	stored := s.storedHeader(header.GetFeed(), header.GetRelease())
	removedUntil := SettingsOf(s.cfg.Roster()).GetRemoved()[header.GetFeed()]

	// The new part must count as fetched after the stored part and after any removal, whatever the
	// clock says.
	header.Fetched = max(now.UnixMilli(), stored.GetFetched()+1, removedUntil+1)
	// Forced is the time of the last forced import, which later parts inherit. ShrunkFrom marks a
	// part as incomplete: it is the earlier number of records, if the part has under half as many.
	header.Forced = stored.GetForced()
	header.ShrunkFrom = 0
	fullRecords := max(stored.GetRecords(), stored.GetShrunkFrom())
	if force {
		header.Forced = header.GetFetched()
	} else if isUnderHalf(header.GetRecords(), fullRecords) {
		header.ShrunkFrom = fullRecords
	}

	if err := checkReplaces(header, stored); err != nil {
		return nil, err
	}
	return header, s.writePart(&fleetv1.FeedPart{Header: header, Index: part.GetIndex()})
}

// checkPart returns an error unless part has a valid name, digest and index.
func checkPart(part *fleetv1.FeedPart) error {
	header := part.GetHeader()
	if !isPartName(header.GetFeed(), header.GetRelease()) || header.GetRecords() == 0 {
		return errors.New("it is empty, or of an unknown feed")
	}

	index := &fleetv1.FeedIndex{}
	return cmp.Or(checkDigest(part), proto.Unmarshal(part.GetIndex(), index), vulnerability.CheckIndex(index))
}

// checkReplaces returns an error unless part may replace stored, which may be nil.
func checkReplaces(part, stored *fleetv1.FeedPartHeader) error {
	const hint = "a current and complete download; if the held one is wrong: warren patches feeds import --force FILE"
	date := func(h *fleetv1.FeedPartHeader) string { return time.UnixMilli(h.GetAsOf()).UTC().Format(time.DateTime) }
	switch {
	case stored == nil || part.GetForced() > stored.GetForced():
		return nil
	case part.GetAsOf() < stored.GetAsOf():
		return rpc.Refuse(connect.CodeFailedPrecondition, hint, "%s is of %s, so it does not replace the one of %s", describePart(part), date(part), date(stored))
	case isUnderHalf(part.GetRecords(), stored.GetRecords()) && isUnderHalf(part.GetFeedRecords(), stored.GetFeedRecords()):
		return rpc.Refuse(connect.CodeFailedPrecondition, hint, "%s has too few records (%d), so it does not replace the one with %d", describePart(part), part.GetRecords(), stored.GetRecords())
	}
	return nil
}

func isUnderHalf(records, total uint32) bool { return uint64(records)*2 < uint64(total) }

// DropRemoved deletes the parts that the current settings mark as removed. Run calls it every few
// seconds.
func (s *Store) DropRemoved() {
	settings := SettingsOf(s.cfg.Roster())
	s.writeMu.Lock()
	defer s.writeMu.Unlock()

	var dropped []string
	s.mu.Lock()
	for name, header := range s.headers {
		if isRemoved(header, settings) {
			dropped = append(dropped, name)
			delete(s.headers, name)
		}
	}
	s.mu.Unlock()
	if len(dropped) == 0 {
		return
	}

	s.publishFeeds()
	for _, name := range dropped {
		if err := os.Remove(s.filePath(name)); err != nil {
			s.cfg.Log.Warn("a removed feed was not deleted", "path", s.filePath(name), "err", err)
		}
	}
}

// isRemoved reports whether an admin has removed the part's feed since the part was fetched.
func isRemoved(part *fleetv1.FeedPartHeader, settings *fleetv1.FeedSettings) bool {
	until, found := settings.GetRemoved()[part.GetFeed()]
	return found && part.GetFetched() <= until
}

// describePart returns the name of a part for use in an error message.
func describePart(h *fleetv1.FeedPartHeader) string {
	if h.GetRelease() == "" {
		return "the feed " + h.GetFeed()
	}
	return fmt.Sprintf("the feed %s for %s", h.GetFeed(), h.GetRelease())
}

// writePart replaces a part's file, and announces the change. The caller holds s.writeMu.
func (s *Store) writePart(part *fleetv1.FeedPart) error {
	name := partFileName(part.GetHeader().GetFeed(), part.GetHeader().GetRelease())
	if err := s.saveFile(name, part); err != nil {
		return rpc.Refuse(connect.CodeUnavailable, "make room on the controller's disk", "the controller cannot store %s: %w", describePart(part.GetHeader()), err)
	}

	s.mu.Lock()
	s.headers[name] = part.GetHeader()
	s.mu.Unlock()
	s.recordChange(name)
	s.publishFeeds()
	return nil
}

func (s *Store) saveFile(name string, m proto.Message) error {
	content, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return err
	}
	return disk.Replace(s.filePath(name), content, 0o600, disk.SyncFile)
}

// lastAttempt returns the last attempt to fetch a feed, or nil.
func (s *Store) lastAttempt(feed string) *fleetv1.FeedAttempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.attempts[feed]
}

// recordAttempt stores attempt as the last attempt to fetch its feed.
func (s *Store) recordAttempt(attempt *fleetv1.FeedAttempt) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()

	s.mu.Lock()
	s.attempts[attempt.GetFeed()] = attempt
	all := &fleetv1.FeedAttempts{Attempts: slices.Collect(maps.Values(s.attempts))}
	s.mu.Unlock()

	s.recordChange(attemptsFile)
	if err := s.saveFile(attemptsFile, all); err != nil {
		s.cfg.Log.Warn("the time of the last download was not saved", "err", err)
	}
}

// Status describes the feeds that are stored or could not be fetched, sorted by name. A failed
// fetch is reported only while the settings that it used are still current.
func (s *Store) Status(now time.Time) []*fleetv1.Feed {
	feeds := s.feeds.Load().Status(now)
	settings := SettingsOf(s.cfg.Roster())
	for _, name := range vulnerability.FeedNames() {
		attempt := s.lastAttempt(name)
		if attempt.GetError() == "" || attempt.GetSettings() != settings.GetSigned() {
			continue
		}

		i, isStored := slices.BinarySearchFunc(feeds, name, func(f *fleetv1.Feed, name string) int { return cmp.Compare(f.GetName(), name) })
		if !isStored {
			feeds = slices.Insert(feeds, i, &fleetv1.Feed{Name: name, Stale: true})
		}
		feeds[i].Error = attempt.GetError()
	}
	return feeds
}

// SettingsOf returns the current feed settings, which are empty until an admin has signed some.
func SettingsOf(roster *fleet.Roster) *fleetv1.FeedSettings {
	settings := &fleetv1.FeedSettings{}
	roster.ReadDocument(fleet.FeedsDocument, "", settings)
	return settings
}
