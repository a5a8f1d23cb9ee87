package inventory

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// newAptMachine has the real apt, and no source yet.
func newAptMachine(t *testing.T) *fakeMachine {
	needtest.Programs(t, "apt-get")
	needtest.Root(t)
	f := newFakeMachine(t)
	f.write("apt.conf", fmt.Sprintf("Dir %q;\nDir::State::status %q;\nAPT::Sandbox::User root;\n", f.root, f.fullPath(dpkgStatus)))
	f.sh("mkdir -p var/lib/apt/lists/partial var/cache/apt/archives/partial var/log/apt etc/apt/sources.list.d")
	f.programs["apt-get"] = confined + `env APT_CONFIG=apt.conf apt-get "$@"`
	return f
}

// publish makes a source of a suite that last changed some time ago.
func (f *fakeMachine) publish(suite string, age time.Duration, fields string) {
	index := "Package: other\nVersion: 1\nArchitecture: all\nFilename: p.deb\nSize: 1\n"
	f.write(suite+"/Packages", index)
	f.write(suite+"/Release", fmt.Sprintf("Suite: %s\nDate: %s\n%sSHA256:\n %x %d Packages\n",
		suite, f.now.Add(-age).UTC().Format(time.RFC1123), fields, sha256.Sum256([]byte(index)), len(index)))
	check(f.t, os.Chtimes(f.fullPath(suite+"/Release"), time.Time{}, f.now.Add(-age)))
	f.write("/etc/apt/sources.list.d/"+suite+".list", "deb [trusted=yes check-valid-until=no] copy:"+f.fullPath(suite)+" ./\n")
}

// fetch lets apt fail for the sources that are down.
func (f *fakeMachine) fetch() *fleetv1.Updates {
	f.sh("APT_CONFIG=apt.conf apt-get update || [ $? = 100 ]")
	f.start()
	return f.inventory().GetUpdates()
}

func TestAptListsAreFoundWhereItsConfigurationPutsThem(t *testing.T) {
	f := newAptMachine(t)
	f.sh(`mkdir -p moved/partial; echo "Dir::State::lists \"$ROOT/moved\";" >>apt.conf`)
	f.programs["apt-config"] = confined + `env APT_CONFIG=apt.conf apt-config "$@"`
	f.publish("stable-security", time.Hour, "")
	updates := f.fetch()
	equal(t, f.unread("updates"), "")
	if updates.GetListsTime() == 0 {
		t.Errorf("the lists have no date: %v", updates)
	}
}

func (f *fakeMachine) expectCheck(id string, state fleetv1.PostureState, reason string) {
	f.t.Helper()
	for _, c := range posture.Judge(f.c.postureSummary(), f.now) {
		if c.GetId() == id && (c.GetState() != state || !strings.Contains(c.GetReason(), reason)) {
			f.t.Errorf("got %v, want %v and %q", c, state, reason)
		}
	}
}

const checkPasses, checkUnknown = fleetv1.PostureState_POSTURE_STATE_PASS, fleetv1.PostureState_POSTURE_STATE_UNKNOWN

func TestAVendorHidesNoOldSecuritySuite(t *testing.T) {
	waittest.Long(t)
	f := newAptMachine(t)
	f.publish("stable", 400*day, "")
	f.publish("stable-security", 90*day, "")
	f.publish("vendor", day, "")
	f.fetch()
	f.sh("rm -r stable-security")
	f.publish("vendor", 0, "")
	u := f.fetch()
	equal(t, u.GetListsTime(), f.now.Add(-90*day).UnixMilli())
	equal(t, u.GetSecurityUnknown(), true)
	f.expectSeries(series.UpdatesSecurityPending, nil)
	f.expectCheck(posture.SecurityUpdates, checkUnknown, "stable-security ./ is 90 days old")

	// A proxy gives an expired list a new date.
	f.publish("stable-security", 30*day, "Valid-Until: "+f.now.Add(-23*day).UTC().Format(time.RFC1123)+"\n")
	f.sh("touch stable-security/Release")
	f.fetch()
	f.expectCheck(posture.SecurityUpdates, checkUnknown, "is 30 days old")

	f.publish("stable-security", 0, "")
	f.fetch()
	f.expectCheck(posture.SecurityUpdates, checkPasses, "")
}

func TestAptNeedsASecuritySuite(t *testing.T) {
	waittest.Long(t)
	f := newAptMachine(t)
	f.publish("stable", 0, "")
	equal(t, f.fetch().GetSecurityUnknown(), true)
	f.expectCheck(posture.SecurityUpdates, checkUnknown, "no package source is a security suite")

	f.write("/etc/apt/sources.list", "deb [trusted=yes] copy:"+f.fullPath("gone")+" stable-security main\n")
	f.fetch()
	f.expectCheck(posture.SecurityUpdates, checkUnknown, "stable-security has never been fetched")

	f.write("/etc/apt/sources.list", "")
	f.publish("updates", 0, "Label: Debian-Security\n") // as until Debian 10
	f.fetch()
	f.expectCheck(posture.SecurityUpdates, checkPasses, "")
}

func TestSignedSourcesAreDatedByTheirLastCheck(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "gpg", "gpgv")
	f := newAptMachine(t)
	f.publish("stable", 400*day, "")
	f.publish("stable-security", day, "")
	f.publish("vendor", 30*day, "")
	f.sh(`export GNUPGHOME=$(mktemp -d); trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT
		gpg --batch --passphrase '' --quick-gen-key test ed25519; mkdir etc/apt/trusted.gpg.d; gpg --export >etc/apt/trusted.gpg.d/test.gpg
		for s in stable stable-security vendor; do gpg --clearsign -o $s/InRelease $s/Release; touch -r $s/Release $s/InRelease; done
		sed -i 's/trusted=yes //' etc/apt/sources.list.d/*`)
	f.fetch()
	f.expectCheck(posture.SecurityUpdates, checkPasses, "")

	f.sh("mv vendor down")
	down := f.fetch()
	equal(t, down.GetStalestSource(), "copy:"+f.fullPath("vendor")+" ./")
	equal(t, f.fetch().GetListsTime(), down.GetListsTime())
	f.sh("mv down vendor")
	if u := f.fetch(); u.GetListsTime() <= down.GetListsTime() {
		t.Errorf("lists that were checked again are still of %d", u.GetListsTime())
	}

	// The server answers, with a list that has not changed for months.
	f.sh("touch -d '90 days ago 12 hours ago' var/lib/apt/lists/*security*InRelease")
	f.fetch()
	f.expectCheck(posture.SecurityUpdates, checkUnknown, "stable-security ./ is 90 days old")
}

// These two programs are fakes that find no update.
func TestOldListsOfApkAndPacman(t *testing.T) {
	for manager, c := range map[string]struct {
		files map[string]string
		ages  map[string]time.Duration
	}{
		"apk": {
			map[string]string{apkInstalled: "P:musl\nV:1-r0\n", "/etc/apk/repositories": "https://a/main\n#https://a/testing\n@v https://vendor\n/media/cdrom\n"},
			map[string]time.Duration{"/var/cache/apk/APKINDEX.1.tar.gz": 90 * day, "/var/cache/apk/APKINDEX.2.tar.gz": 0, "/var/cache/apk/APKINDEX.3.tar.gz": 400 * day},
		},
		"pacman": {
			map[string]string{pacmanLocal + "/vim-1-1/desc": ""},
			map[string]time.Duration{"/var/lib/pacman/sync/core.db": 90 * day, "/var/lib/pacman/sync/vendor.db": 0, "/var/lib/pacman/sync/community.db": 400 * day},
		},
	} {
		f := newFakeMachine(t)
		f.write(dpkgStatus, "")
		f.programs[manager] = "true"
		for name, text := range c.files {
			f.write(name, text)
		}
		for name, age := range c.ages {
			f.write(name, "")
			check(t, os.Chtimes(f.fullPath(name), time.Time{}, f.now.Add(-age)))
		}
		f.start()
		f.expectCheck(posture.SecurityUpdates, checkUnknown, "90 days old")
	}
}

// Debian has no apk, so this one is a fake, which lists pinned packages as the real one does.
func TestApkPins(t *testing.T) {
	f := newFakeMachine(t)
	f.write(dpkgStatus, "")
	f.write(apkInstalled, "P:exact\nD:musl>=1 lib=1.2-r0\n\nP:lib\n\nP:lib-dev\nD:lib=1.2-r0\n\nP:musl\n")
	f.write(apkWorld, "exact=1.2-r0\nmusl\nbelow<1.30\nfar~1.3\nnear@edge~1.30\nabove>1\n")
	f.write("/var/cache/apk/APKINDEX.1.tar.gz", "")
	f.programs["apk"] = `if [ "$2" != --test ]; then printf '%s-1.2-r0 < 1.30.1-r0\n' above below exact far lib lib-dev musl near; else echo '>'; fi`
	f.start()
	var names []string
	for _, p := range f.inventory().GetUpdates().GetPackages() {
		names = append(names, p.GetName())
	}
	equal(t, names, []string{"above", "musl", "near"})
}

// FuzzPackageSources gives one text as every file and all output about package sources.
func FuzzPackageSources(f *testing.F) {
	for _, seed := range []string{
		"repo id  repo name\nbase  Base\n\nnginx.x86_64\n  1:2-1 base\nObsoleting Packages\n",
		"a-1-r0 < 2-r0\nP:a\nD:b=1 =\na@edge<~1 ><\n", "Remv linux-image-6.1.0-1-amd64 [1]\n",
		"copy:/a\tstable\tPackages\ttext\nDate: Mon, 1 Jan 2024 00:00:00 UTC\nValid-Until: Mon, 8 Jan 2024 00:00:00 UTC\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m := newFakeMachine(t)
		for _, name := range []string{"text", "InRelease", apkWorld, apkInstalled, "/etc/apk/repositories", "/var/cache/apk/APKINDEX.1"} {
			m.write(name, text)
		}
		m.programs = map[string]string{"apt-get": "cat text", "dnf": "cat text", "apk": "cat text"}
		readAptSource("", m.root+"/", "")
		_, sources := apt{m.machine}.configuredSources(t.Context())
		_, unneeded := apt{m.machine}.unneededPackages(t.Context())
		_, enabled := dnf{rpm{m.machine}}.enabledRepositories(t.Context())
		_, upgrades := dnf{rpm{m.machine}}.listUpgrades(t.Context(), "")
		check(t, errors.Join(sources, unneeded, enabled, upgrades))
		_, _ = apk{m.machine}.pendingUpdates(t.Context()) // a version with a NUL cannot be passed to apk
	})
}

// SecurityUpdatesPending goes by the series.
func TestASecurityUpdateThatIsHeldBackIsWaitingToo(t *testing.T) {
	for _, isUnknown := range []bool{false, true} {
		r := updatesReading(&fleetv1.Updates{HeldSecurity: []string{"nginx"}, SecurityUnknown: isUnknown})
		equal(t, r.Gauges, []gauge{countGauge(series.UpdatesPending, 0), countGauge(series.UpdatesSecurityPending, 1)})
	}
}
