package store

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/archive"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/shelf"
	"warren/feature/snapshots/signed"
	"warren/node/fault"
	"warren/node/peertls"
)

// copiesFolder holds the backups of controllers. A file is named by copyTime and its controller.
const copiesFolder, copyTime = "controllers", "2006-01-02T150405Z"

func isCopy(name string) bool {
	return regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d{6}Z-[a-z0-9-]+\.age$`).MatchString(name)
}

// ServeCopies takes a controller's backup with PUT {store}/, and gives one with GET {store}/{file}.
// They are encrypted, so controllers may fetch them for admins.
func (s *Stores) ServeCopies(w http.ResponseWriter, r *http.Request) {
	ctx, log := r.Context(), s.member.Trust()
	from, _ := peertls.PeerFrom(ctx)
	if !log.IsController(from.ID) && (r.Method != http.MethodGet || !signed.OfAdmin(from.ID, log)) {
		restic.Refuse(w, fault.New(fault.Denied, "the backups of controllers are for controllers and admins"))
		return
	}
	st, err := s.find(ctx, r.PathValue("store"))
	switch file := r.PathValue("file"); {
	case err != nil:
	case r.Method == http.MethodPut:
		err = s.takeCopy(ctx, st, s.member.Host.Devices.NameOf(from.ID), r)
	case !isCopy(file):
		err = fault.New(fault.Invalid, "%.100q is not the name of a controller's backup", file)
	default:
		var content io.ReadCloser
		var size int64
		if content, size, err = st.shelf.Get(ctx, copiesFolder+"/"+file, 0, 0); err != nil {
			err = st.unusable(err)
			break
		}
		defer content.Close()
		w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
		_, _ = io.Copy(w, content) // the caller notices an answer that is short
	}
	if err != nil {
		restic.Refuse(w, err)
	}
}

// takeCopy names the file by this machine's clock, so that a controller cannot push older ones out.
func (s *Stores) takeCopy(ctx context.Context, st *store, controller string, r *http.Request) error {
	if r.ContentLength <= 0 || r.ContentLength > archive.MaxSize {
		return fault.New(fault.Invalid, "a controller's backup needs a length of at most %d MiB", archive.MaxSize>>20)
	}
	if st.shelf.Free() < r.ContentLength {
		return st.full()
	}
	name := copiesFolder + "/" + time.Now().UTC().Format(copyTime) + "-" + controller + ".age"
	err := st.shelf.Put(ctx, name, r.Body, r.ContentLength, r.Header.Get(member.SumHeader))
	if err == nil {
		err = s.sortCopies(ctx, st)
	}
	if err != nil {
		return st.unusable(err)
	}
	s.member.Publish(ctx)
	return nil
}

// sortCopies finds the newest backup, and removes old ones. Of each controller it keeps the last
// five too, since one that was restored from an old file backs that state up at once.
func (s *Stores) sortCopies(ctx context.Context, st *store) error {
	const last = 5
	files, err := st.shelf.Files(ctx, copiesFolder)
	files = slices.DeleteFunc(files, func(f shelf.File) bool { return !isCopy(f.Name) })
	if err != nil {
		return err
	}
	slices.SortFunc(files, func(a, b shelf.File) int { return strings.Compare(a.Name, b.Name) })
	var newest *snapshotv1.ControllerCopy
	times := map[string][]time.Time{} // by the rest of the name
	for _, f := range files {
		made, _ := time.Parse(copyTime, f.Name[:len(copyTime)]) // isCopy has checked its form
		rest := f.Name[len(copyTime):]
		times[rest] = append(times[rest], made)
		newest = &snapshotv1.ControllerCopy{File: f.Name, Time: made.UnixMilli(), Bytes: f.Size}
	}
	for rest, all := range times {
		for i, keep := range kept(all, &snapshotv1.Keep{Hourly: 12, Daily: 14, Monthly: 12}, time.Now().Add(2*recent)) {
			if !keep && i < len(all)-last {
				if err := st.shelf.Delete(ctx, copiesFolder+"/"+all[i].Format(copyTime)+rest); err != nil {
					return err
				}
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.newestCopy = newest
	return nil
}
