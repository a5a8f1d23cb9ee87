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
	// attemptsFile has the leader's last attempts. It is also their key in the journal.
	attemptsFile = "attempts"
	// downloadFile is a feed while the leader reads it.
	downloadFile = "download"
)

// Config is what a Store needs.
type Config struct {
	// Dir is the store's own folder. It is made when there is something to store.
	Dir string
	// Roster names the controllers, and Peers reaches each as http://NODEID.
	Roster func() *fleet.Roster
	Peers  *http.Client
	// Changed is given the feeds when the store opens and after each change, one call at a time.
	Changed func(*vulnerability.Feeds)
	Log     *slog.Logger
}

// Store keeps one controller's parts, each in a file. It is safe for concurrent use.
type Store struct {
	cfg   Config
	epoch uint64
	feeds atomic.Pointer[vulnerability.Feeds]
	// damaged is set when a file could not be read, until Run has looked at all files again.
	damaged atomic.Bool

	// writing is held while a file is replaced, and until Changed has been told.
	writing sync.Mutex

	mu sync.Mutex
	// headers are by the name of their file, and attempts by feed. Their values are immutable.
	headers  map[string]*fleetv1.FeedPartHeader
	attempts map[string]*fleetv1.FeedAttempt
	journal  changefeed.Journal[string]
}

// Open reads what is in cfg.Dir. A file that cannot be read counts as missing.
func Open(cfg Config) *Store {
	cfg.Log = cfg.Log.With("part", "feeds")
	s := &Store{cfg: cfg, epoch: rand.Uint64(), attempts: map[string]*fleetv1.FeedAttempt{}}
	_ = os.Remove(s.path(downloadFile)) // a crash may have left it

	var saved fleetv1.FeedAttempts
	if content, err := os.ReadFile(s.path(attemptsFile)); err == nil && proto.Unmarshal(content, &saved) == nil {
		for _, attempt := range saved.GetAttempts() {
			s.attempts[attempt.GetFeed()] = attempt
		}
	}
	s.noteChange(attemptsFile)

	s.scan()
	return s
}

func (s *Store) path(name string) string { return filepath.Join(s.cfg.Dir, name) }

func fileOf(feed, release string) string {
	return strings.TrimSuffix(feed+"-"+release, "-") + partSuffix
}

// isRelease reports whether text can name a release or a month, and so be part of a file's name.
func isRelease(text string) bool {
	const longest = 10
	return text != "" && len(text) <= longest && strings.Trim(text, "0123456789.-") == ""
}

func isPartName(feed, release string) bool {
	return slices.Contains(vulnerability.FeedNames(), feed) && (release == "" || isRelease(release))
}

// scan makes the files that can be read the store's parts.
func (s *Store) scan() {
	s.writing.Lock()
	defer s.writing.Unlock()
	headers := map[string]*fleetv1.FeedPartHeader{}
	entries, _ := os.ReadDir(s.cfg.Dir) // it is missing until the first part
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), partSuffix) {
			continue
		}
		if part, err := s.read(entry.Name()); err == nil {
			headers[entry.Name()] = part.GetHeader()
		} else {
			s.cfg.Log.Warn("skipped a damaged file", "path", s.path(entry.Name()), "err", err)
		}
	}

	s.mu.Lock()
	s.headers = headers
	s.mu.Unlock()
	for name := range headers {
		s.noteChange(name)
	}
	s.publish()
}

// read returns the part in a file, if that is whole.
func (s *Store) read(name string) (*fleetv1.FeedPart, error) {
	content, err := os.ReadFile(s.path(name))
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
	part, err := s.read(fileOf(header.GetFeed(), header.GetRelease()))
	if err == nil {
		err = proto.Unmarshal(part.GetIndex(), index)
	}
	if err != nil {
		s.damaged.Store(true)
		return nil, err
	}
	return index, nil
}

func (s *Store) noteChange(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.journal.Add(name, s.journal.Version()+1)
}

// publish makes a new Feeds of the parts. The caller holds s.writing.
func (s *Store) publish() {
	s.mu.Lock()
	headers := slices.Collect(maps.Values(s.headers))
	s.mu.Unlock()

	feeds := vulnerability.NewFeeds(headers, s.loadIndex)
	s.feeds.Store(feeds)
	s.cfg.Changed(feeds)
}

// header returns that of a held part, or nil.
func (s *Store) header(feed, release string) *fleetv1.FeedPartHeader {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.headers[fileOf(feed, release)]
}

// Put stores a part that was fetched or imported at now, and returns its header. Unless force is true, it
// refuses one whose file is older or much smaller than that of the held one.
func (s *Store) Put(part *fleetv1.FeedPart, force bool, now time.Time) (*fleetv1.FeedPartHeader, error) {
	s.DropRemoved()
	header := proto.CloneOf(part.GetHeader())
	if err := checkPart(part); err != nil {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "the same version of warren as on the controllers", "the index of the feed cannot be used: %w", err)
	}
	if time.UnixMilli(header.GetAsOf()).Sub(now) > clockSlack {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "again once the clocks are right", "by the controller's clock, the newest date in %s is in the future", title(header))
	}

	s.writing.Lock()
	defer s.writing.Unlock()
	held := s.header(header.GetFeed(), header.GetRelease())
	removed := SettingsOf(s.cfg.Roster()).GetRemoved()[header.GetFeed()]
	header.Fetched = max(now.UnixMilli(), held.GetFetched()+1, removed+1)
	header.Forced = held.GetForced()
	header.ShrunkFrom = 0
	full := max(held.GetRecords(), held.GetShrunkFrom())
	if force {
		header.Forced = header.GetFetched()
	} else if isUnderHalf(header.GetRecords(), full) {
		header.ShrunkFrom = full
	}

	if err := checkReplaces(header, held); err != nil {
		return nil, err
	}
	return header, s.write(&fleetv1.FeedPart{Header: header, Index: part.GetIndex()})
}

func checkPart(part *fleetv1.FeedPart) error {
	header := part.GetHeader()
	if !isPartName(header.GetFeed(), header.GetRelease()) || header.GetRecords() == 0 {
		return errors.New("it is empty, or of an unknown feed")
	}

	index := &fleetv1.FeedIndex{}
	return cmp.Or(checkDigest(part), proto.Unmarshal(part.GetIndex(), index), vulnerability.CheckIndex(index))
}

// checkReplaces returns an error unless a part may replace the held one, which may be nil.
func checkReplaces(part, held *fleetv1.FeedPartHeader) error {
	const hint = "a current and complete download; if the held one is wrong: warren patches feeds import --force FILE"
	date := func(h *fleetv1.FeedPartHeader) string { return time.UnixMilli(h.GetAsOf()).UTC().Format(time.DateTime) }
	switch {
	case held == nil || part.GetForced() > held.GetForced():
		return nil
	case part.GetAsOf() < held.GetAsOf():
		return rpc.Refuse(connect.CodeFailedPrecondition, hint, "%s is of %s, so it does not replace the one of %s", title(part), date(part), date(held))
	case isUnderHalf(part.GetRecords(), held.GetRecords()) && isUnderHalf(part.GetFeedRecords(), held.GetFeedRecords()):
		return rpc.Refuse(connect.CodeFailedPrecondition, hint, "%s has too few records (%d), so it does not replace the one with %d", title(part), part.GetRecords(), held.GetRecords())
	}
	return nil
}

func isUnderHalf(records, of uint32) bool { return uint64(records)*2 < uint64(of) }

// DropRemoved deletes the parts that the settings in force have removed. Run calls it every few seconds.
func (s *Store) DropRemoved() {
	settings := SettingsOf(s.cfg.Roster())
	s.writing.Lock()
	defer s.writing.Unlock()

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

	s.publish()
	for _, name := range dropped {
		if err := os.Remove(s.path(name)); err != nil {
			s.cfg.Log.Warn("a removed feed was not deleted", "path", s.path(name), "err", err)
		}
	}
}

func isRemoved(part *fleetv1.FeedPartHeader, settings *fleetv1.FeedSettings) bool {
	until, found := settings.GetRemoved()[part.GetFeed()]
	return found && part.GetFetched() <= until
}

// title names a part in a sentence.
func title(h *fleetv1.FeedPartHeader) string {
	if h.GetRelease() == "" {
		return "the feed " + h.GetFeed()
	}
	return fmt.Sprintf("the feed %s for %s", h.GetFeed(), h.GetRelease())
}

// write replaces a part's file. The caller holds s.writing.
func (s *Store) write(part *fleetv1.FeedPart) error {
	name := fileOf(part.GetHeader().GetFeed(), part.GetHeader().GetRelease())
	if err := s.save(name, part); err != nil {
		return rpc.Refuse(connect.CodeUnavailable, "make room on the controller's disk", "the controller cannot store %s: %w", title(part.GetHeader()), err)
	}

	s.mu.Lock()
	s.headers[name] = part.GetHeader()
	s.mu.Unlock()
	s.noteChange(name)
	s.publish()
	return nil
}

func (s *Store) save(name string, m proto.Message) error {
	content, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return err
	}
	return disk.Replace(s.path(name), content, 0o600, disk.SyncFile)
}

// attempt returns the last attempt to fetch a feed, or nil.
func (s *Store) attempt(feed string) *fleetv1.FeedAttempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.attempts[feed]
}

// noteAttempt makes an attempt the last one of its feed.
func (s *Store) noteAttempt(attempt *fleetv1.FeedAttempt) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	s.attempts[attempt.GetFeed()] = attempt
	all := &fleetv1.FeedAttempts{Attempts: slices.Collect(maps.Values(s.attempts))}
	s.mu.Unlock()

	s.noteChange(attemptsFile)
	if err := s.save(attemptsFile, all); err != nil {
		s.cfg.Log.Warn("the time of the last download was not saved", "err", err)
	}
}

// Status describes the feeds that are held or have failed, sorted by name. Failures count only while the
// settings that led to them are in force.
func (s *Store) Status(now time.Time) []*fleetv1.Feed {
	all := s.feeds.Load().Status(now)
	settings := SettingsOf(s.cfg.Roster())
	for _, name := range vulnerability.FeedNames() {
		attempt := s.attempt(name)
		if attempt.GetError() == "" || attempt.GetSettings() != settings.GetSigned() {
			continue
		}

		at, isHeld := slices.BinarySearchFunc(all, name, func(f *fleetv1.Feed, name string) int { return cmp.Compare(f.GetName(), name) })
		if !isHeld {
			all = slices.Insert(all, at, &fleetv1.Feed{Name: name, Stale: true})
		}
		all[at].Error = attempt.GetError()
	}
	return all
}

// SettingsOf returns the settings in force, which are empty until an admin has signed some.
func SettingsOf(roster *fleet.Roster) *fleetv1.FeedSettings {
	settings := &fleetv1.FeedSettings{}
	roster.ReadDocument(fleet.FeedsDocument, "", settings)
	return settings
}
