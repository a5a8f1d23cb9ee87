package wua

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/go-ole/go-ole"

	"warren/fleet/internal/com"
	"warren/fleet/internal/winsys"
)

// Agent holds the updates that it has found and their installers, until Close. Its zero
// value is ready. A call whose context ends returns at once, and goes on unseen until
// the process ends.
type Agent struct {
	mu    sync.Mutex
	found map[string]*ole.IDispatch
}

// Folder is where jobs keep their record of updates. It is in the profile of SYSTEM,
// where no user can have made it first.
func Folder() string {
	return winsys.SystemFile(`config\systemprofile\AppData\Local\warren-patches`)
}

// searched is a file as old as the last search by a job, of which Windows keeps no time.
func searched() string { return filepath.Join(Folder(), "searched") }

// The values of OperationResultCode that are no failure.
const succeeded, succeededWithErrors = 2, 3

// optionalInstallation is the DeploymentAction of previews, whose BrowseOnly is false.
const optionalInstallation = 4

// Missing lists the updates that apply and are not installed, without drivers and hidden updates.
// Unless online is set, it uses the results of the machine's last search.
func (a *Agent) Missing(ctx context.Context, online bool) ([]Update, error) {
	all, err := a.search(ctx, "IsInstalled=0 and IsHidden=0 and Type='Software'", online)
	if err == nil && online {
		_ = os.WriteFile(searched(), []byte("\n"), 0o600) // else the search seems older
	}
	return all, err
}

// Installed finds one update; the list is empty if it is not installed.
func (a *Agent) Installed(ctx context.Context, id string) ([]Update, error) {
	if len(id) != 36 || strings.Trim(id, "0123456789abcdefABCDEF-") != "" {
		return nil, fmt.Errorf("%.40q is not the ID of an update", id)
	}
	return a.search(ctx, "IsInstalled=1 and UpdateID='"+id+"'", false)
}

func (a *Agent) search(ctx context.Context, criteria string, online bool) ([]Update, error) {
	return SearchAll(criteria, func(criteria string) ([]Update, error) { return a.searchOnce(ctx, criteria, online) })
}

func (a *Agent) searchOnce(ctx context.Context, criteria string, online bool) ([]Update, error) {
	return within(ctx, func(c *calls) (all []Update) {
		searcher := c.object(c.session(), "CreateUpdateSearcher")
		c.put(searcher, "Online", online)
		result := c.object(searcher, "Search", criteria)
		if code := c.number(result, "ResultCode"); c.err == nil && code != succeeded && code != succeededWithErrors {
			c.err = fmt.Errorf("the search of Windows Update ended with result %d; try again", code)
		}
		updates := c.object(result, "Updates")
		for i := range c.number(updates, "Count") {
			object := c.object(updates, "Item", i)
			u := c.update(object)
			if c.err == nil {
				all = append(all, u)
				a.keep(u.ID, object)
			}
		}
		return all
	})
}

func (c *calls) update(o *ole.IDispatch) Update {
	u := Update{
		ID: c.text(c.object(o, "Identity"), "UpdateID"), Title: c.text(o, "Title"), Severity: c.text(o, "MsrcSeverity"),
		Optional: c.flag(o, "BrowseOnly") || c.number(o, "DeploymentAction") == optionalInstallation,
		Staged:   c.flag(o, "RebootRequired"), Licensed: !c.flag(o, "EulaAccepted"), Removable: c.flag(o, "IsUninstallable"),
	}
	articles := c.object(o, "KBArticleIDs")
	categories := c.object(o, "Categories")
	for i := range c.number(articles, "Count") {
		u.Articles = append(u.Articles, c.text(articles, "Item", i))
	}
	for i := range c.number(categories, "Count") {
		u.Categories = append(u.Categories, c.text(c.object(categories, "Item", i), "CategoryID"))
	}
	return u
}

func (a *Agent) keep(id string, update *ole.IDispatch) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.found == nil {
		a.found = map[string]*ole.IDispatch{}
	}
	if old := a.found[id]; old != nil {
		old.Release()
	}
	update.AddRef()
	a.found[id] = update
}

// kept returns what keep was given, for the length of the calls.
func (a *Agent) kept(c *calls, id string) *ole.IDispatch {
	a.mu.Lock()
	defer a.mu.Unlock()
	object := a.found[id]
	if object != nil {
		object.AddRef()
	}
	return c.hold(object, nil)
}

// Close lets go of the updates.
func (a *Agent) Close() {
	_ = com.Do(func() error { // without COM none was found
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, update := range a.found {
			update.Release()
		}
		a.found = nil
		return nil
	})
}

// Download fetches an update that was found, and accepts its licence terms.
func (a *Agent) Download(ctx context.Context, u Update) error {
	return a.operate(ctx, u, "CreateUpdateDownloader", "Download")
}

// Install cannot be stopped. Windows does the work, so it outlives this process.
func (a *Agent) Install(u Update) error {
	return a.operate(context.Background(), u, "CreateUpdateInstaller", "Install")
}

// Uninstall is as Install, for an update that is Removable.
func (a *Agent) Uninstall(u Update) error {
	return a.operate(context.Background(), u, "CreateUpdateInstaller", "Uninstall")
}

func (a *Agent) operate(ctx context.Context, u Update, create, verb string) error {
	_, err := within(ctx, func(c *calls) any {
		update := a.kept(c, u.ID)
		if update == nil {
			return nil
		}
		list := c.hold(com.Create("Microsoft.Update.UpdateColl"))
		worker := c.object(c.session(), create)
		c.call(list, "Add", update)
		c.put(worker, "Updates", list)
		if verb != "Download" {
			c.put(worker, "AllowSourcePrompts", false)
			c.put(worker, "ForceQuiet", true)
		} else if u.Licensed {
			c.call(update, "AcceptEula")
		}
		result := c.object(worker, verb)
		code := c.number(result, "ResultCode")
		all := uint32(c.number(result, "HResult"))
		if c.err != nil {
			return nil
		}
		own := uint32(c.number(c.object(result, "GetUpdateResult", int32(0)), "HResult"))
		if code != succeeded || Error(own) == ErrDownloadAgain {
			const unexpected = 0x80240FFF
			c.err = Error(cmp.Or(own, all, unexpected))
		} else if verb == "Install" {
			a.keep(installerOf+u.ID, worker)
		}
		return nil
	})
	return err
}

// installerOf and an update's ID name the installer that has installed it.
const installerOf = "installer of "

// Commit has the next reboot finish an update that this Agent has installed. Without it,
// a feature update is only staged. Microsoft allows one call before each reboot.
func (a *Agent) Commit(u Update) error {
	_, err := within(context.Background(), func(c *calls) any {
		return c.invoke(a.kept(c, installerOf+u.ID), "Commit", ole.DISPATCH_METHOD, int32(0))
	})
	return err
}

// Busy tells that Windows is installing or removing an update.
func (*Agent) Busy() bool { return ask("Microsoft.Update.Installer", "IsBusy") }

// RebootRequired tells that an update waits for one.
func (*Agent) RebootRequired() bool { return ask("Microsoft.Update.SystemInfo", "RebootRequired") }

// ask is false where the agent does not answer, which the next operation reports.
func ask(class, property string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), com.Patience)
	defer cancel()
	yes, _ := within(ctx, func(c *calls) bool { return c.flag(c.hold(com.Create(class)), property) })
	return yes
}

// LastSearch is when the machine last asked its source; zero where unknown.
func LastSearch(ctx context.Context) time.Time {
	at, _ := within(ctx, func(c *calls) time.Time {
		v := c.call(c.object(c.hold(com.Create("Microsoft.Update.AutoUpdate")), "Results"), "LastSearchSuccessDate")
		const unixEpoch = 25569 // in days since 1899-12-30, UTC
		if days := math.Float64frombits(uint64(v.Val)); v.VT == ole.VT_DATE && days > unixEpoch {
			return time.Unix(int64((days-unixEpoch)*86400), 0)
		}
		return time.Time{}
	})
	if info, err := os.Stat(searched()); err == nil && info.ModTime().After(at) {
		return info.ModTime()
	}
	return at
}

// calls are a row of COM calls, which do nothing after the first has failed.
type calls struct {
	err error
	// What is released at the end.
	held    []*ole.VARIANT
	objects []*ole.IDispatch
}

func within[T any](ctx context.Context, work func(*calls) T) (T, error) {
	var value, none T
	done := make(chan error, 1)
	go func() { // a call cannot be cancelled, so it may be left behind
		done <- com.Do(func() error {
			c := &calls{}
			value = work(c)
			for _, v := range c.held {
				_ = v.Clear()
			}
			for _, o := range c.objects {
				o.Release()
			}
			return c.err
		})
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

func (c *calls) session() *ole.IDispatch {
	session := c.hold(com.Create("Microsoft.Update.Session"))
	c.put(session, "ClientApplicationID", "warren")
	return session
}

// hold takes over a reference.
func (c *calls) hold(o *ole.IDispatch, err error) *ole.IDispatch {
	if o == nil {
		c.err = cmp.Or(c.err, err, errors.New("the update is no longer known; try again"))
		return nil
	}
	c.objects = append(c.objects, o)
	return o
}

func (c *calls) invoke(o *ole.IDispatch, name string, how int16, args ...any) *ole.VARIANT {
	if c.err != nil {
		return &ole.VARIANT{}
	}
	v, err := o.InvokeWithOptionalArgs(name, how, args)
	if err != nil {
		c.err = fmt.Errorf("%s: %w", name, Error(com.Code(err)))
		return &ole.VARIANT{}
	}
	c.held = append(c.held, v)
	return v
}

// call calls a method or reads a property, as a script would.
func (c *calls) call(o *ole.IDispatch, name string, args ...any) *ole.VARIANT {
	return c.invoke(o, name, ole.DISPATCH_METHOD|ole.DISPATCH_PROPERTYGET, args...)
}

func (c *calls) put(o *ole.IDispatch, name string, value any) {
	c.invoke(o, name, ole.DISPATCH_PROPERTYPUT, value)
}

func (c *calls) object(o *ole.IDispatch, name string, args ...any) *ole.IDispatch {
	object := c.call(o, name, args...).ToIDispatch()
	if object == nil && c.err == nil {
		c.err = fmt.Errorf("the Windows Update Agent gave no %s; try again", name)
	}
	return object
}

func (c *calls) text(o *ole.IDispatch, name string, args ...any) string {
	return c.call(o, name, args...).ToString()
}

func (c *calls) number(o *ole.IDispatch, name string) int32 { return int32(c.call(o, name).Val) }

func (c *calls) flag(o *ole.IDispatch, name string) bool { return int16(c.call(o, name).Val) != 0 }
