package agent

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
)

// serveRepository has restic use the repository by its REST protocol, as with a store. before is called
// ahead of each upload, with the kind of its file: "locks" before restic reads, and "index" afterwards.
func (w *workbench) serveRepository(before func(kind string)) {
	var uploading sync.Mutex
	w.repo.Program = restictest.Program(w)
	w.repo.Handler = http.HandlerFunc(func(reply http.ResponseWriter, req *http.Request) {
		kind, name, _ := strings.Cut(req.URL.Path[1:], "/")
		file := filepath.Join(w.repository, kind, name)
		if kind == "data" {
			file = filepath.Join(w.repository, kind, name[:2], name)
		}

		switch {
		case req.Method == http.MethodPost:
			uploading.Lock()
			defer uploading.Unlock()
			before(kind)
			content, _ := io.ReadAll(req.Body)
			_ = os.WriteFile(file, content, 0o600)
		case req.Method == http.MethodDelete:
			_ = os.Remove(file)
		case kind == "config" || name != "":
			http.ServeFile(reply, req, file)
		default:
			names := []string{}
			entries, _ := os.ReadDir(file)
			for _, entry := range entries {
				names = append(names, entry.Name())
			}
			_ = json.NewEncoder(reply).Encode(names)
		}
	})
}

// wantNoSecret looks into every snapshot, since a store also offers those that no backup has reported.
func (w *workbench) wantNoSecret() {
	w.Helper()
	snapshots, _ := os.ReadDir(w.repository + "/snapshots")
	for _, snapshot := range snapshots {
		w.last.run = &snapshotv1.Run{Snapshots: []*snapshotv1.Snapshot{{Id: snapshot.Name()}}}
		w.restore(&snapshotv1.Permit{Dir: w.dir + "/out/" + snapshot.Name()})
	}
	w.sh(`grep -r other out; test -z "$(grep -r secret out)"`)
}

const homeAndSecrets = `chmod 755 . ..; mkdir -p bob/work/sub own/sub hr/sub; chmod 700 hr; echo other >other
echo mine | tee bob/work/sub/f own/sub/f; echo secret >hr/sub/f; ln -s ../own bob/link; chown -hR 4711 bob own`

func TestNothingIsKeptOfAPathThatIsRedirectedWhileResticReads(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	t.Parallel()
	const swapLink = `mv bob/link bob/away; ln -s ../hr bob/link; chown -h 4711 bob/link`
	for name, c := range map[string]struct{ path, before, after, lacks string }{
		"a link":            {"bob/link", swapLink, "", "bob/link was left out, because the link"},
		"a link, and back":  {"bob/link", swapLink, `mv -T bob/away bob/link`, "has changed during the backup"},
		"by a second name":  {"bob/link", `ln -P bob/link bob/away; ln -sfn ../hr bob/link`, `rm bob/link; ln -P bob/away bob/link; rm bob/away`, "has changed during"},
		"a folder and back": {"bob/work/sub", swapWorkForLink, `rm bob/work; mv bob/away bob/work`, "has changed during the backup"},
		"a new release":     {"bob/link", `test $(readlink bob/link) = work || ln -sfn work bob/link`, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorkbench(t)
			w.sh(homeAndSecrets)
			wrapper := w.repo.Program
			w.serveRepository(func(kind string) {
				if kind == "index" {
					w.sh(c.after)
				}
			})
			// A script needs links to start, so restic runs as where the kernel does not block them.
			w.sh(`printf '#!/bin/sh\ncd %s; case "$*" in *" backup "*) echo other $$ >other; ` + c.before + `;; esac; exec ` + w.repo.Program + ` "$@"' $PWD >` + wrapper)
			w.repo.Program = wrapper

			lacks := w.backUp(&snapshotv1.Plan{Paths: w.paths(c.path, "other")})
			if !strings.Contains(lacks, c.lacks) || (c.lacks == "") != (lacks == "") {
				t.Errorf("the backup lacks: %s", lacks)
			}
			w.wantNoSecret()
		})
	}
}

func TestResticFollowsNoLinkThatReplacesAFolderInAPath(t *testing.T) {
	waittest.Long(t)
	if !netnstest.Enter(t) {
		return
	}
	w := newWorkbench(t)
	w.sh(`mount --make-rshared /; cat /proc/self/mountinfo >mounts`)
	w.serveAndChangeFolder(swapWorkForLink)
	w.wantText(w.backUpBob(), "too many levels of symbolic links")
	w.sh(`cmp /proc/self/mountinfo mounts`)
}

func TestResticFollowsNoLinkWhereTheKernelWould(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	t.Parallel()
	backUp := func(change string) (w *workbench, lacks string) {
		w = newWorkbench(t)
		wrapper := w.repo.Program
		w.serveAndChangeFolder(change)
		// A script needs links to start, so restic runs as where the kernel does not block them.
		w.sh(`printf '#!/bin/sh\nexec ` + w.repo.Program + ` "$@"' >` + wrapper)
		w.repo.Program = wrapper
		return w, w.backUpBob()
	}

	w, lacks := backUp(swapWorkForLink)
	w.wantText(lacks, "not a directory")

	// A folder in the place of a folder, as after a deployment, is saved.
	w, _ = backUp(`cp -a bob/work bob/new; mv bob/work bob/old; mv bob/new bob/work; rm -r bob/old`)
	w.sh(`cd out/*$PWD/bob/work/sub; grep mine f; grep mine z/g; test "$(readlink l)" = mine`)
}

const swapWorkForLink = `mv bob/work bob/away; ln -s ../hr bob/work`

// serveAndChangeFolder runs a script once restic has listed bob/work/sub. restic cannot open the folder's
// last entries while it waits to upload the first ones.
func (w *workbench) serveAndChangeFolder(script string) {
	w.sh(homeAndSecrets + `; for n in $(seq 10 29); do head -c 8M /dev/urandom >bob/work/sub/$n; done
		mkdir bob/work/sub/z hr/sub/z; echo mine >bob/work/sub/z/g; echo secret >hr/sub/z/g
		ln -s mine bob/work/sub/l; ln -s secret hr/sub/l`)
	change := sync.OnceFunc(func() { w.sh(script) })
	w.serveRepository(func(kind string) {
		if kind == "data" {
			change()
		}
	})
}

// backUpBob returns what the backup lacks. It has to have the files behind bob's checked link, and no secret.
func (w *workbench) backUpBob() (lacks string) {
	w.Helper()
	lacks = w.backUp(&snapshotv1.Plan{Paths: w.paths("bob", "bob/link", "other")})
	w.wantNoSecret()
	w.sh(`grep mine out/*$PWD/bob/link/sub/f`)
	return lacks
}
