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

// Agent finds, downloads and installs updates. It keeps the COM objects of the updates that it has
// found, and of their installers, until Close. The zero value is ready for use.
//
// A method returns at once when its context ends. Its COM call goes on in the background, at most
// until the process ends.
type Agent struct {
	mu sync.Mutex
	// objects maps an update's ID to its COM object, and installerPrefix plus that ID to its
	// installer.
	objects map[string]*ole.IDispatch
}

// Folder returns the folder in which jobs keep their record of updates. It is in the profile of
// SYSTEM, so no user can have created it first.
func Folder() string {
	return winsys.SystemFile(`config\systemprofile\AppData\Local\warren-patches`)
}

// searchStampFile returns the path of a file whose modification time is that of the last online
// search by a job. Windows does not record the time of those searches.
func searchStampFile() string { return filepath.Join(Folder(), "searched") }

// These are the values of OperationResultCode that do not mean failure.
const succeeded, succeededWithErrors = 2, 3

// optionalInstallation is the DeploymentAction of previews. It is needed to recognise them, since
// their BrowseOnly is false.
const optionalInstallation = 4

// Missing lists the updates that apply and are not installed, without drivers and hidden updates.
// Unless online is set, it uses the results of the machine's last search.
func (a *Agent) Missing(ctx context.Context, online bool) ([]Update, error) {
	all, err := a.searchWithOptional(ctx, "IsInstalled=0 and IsHidden=0 and Type='Software'", online)
	if err == nil && online {
		// If this fails, LastSearch only reports an older time.
		_ = os.WriteFile(searchStampFile(), []byte("\n"), 0o600)
	}
	return all, err
}

// Installed returns a list with the installed update of that ID. The list is empty if the update is
// not installed.
func (a *Agent) Installed(ctx context.Context, id string) ([]Update, error) {
	if len(id) != 36 || strings.Trim(id, "0123456789abcdefABCDEF-") != "" {
		return nil, fmt.Errorf("%.40q is not the ID of an update", id)
	}
	return a.searchWithOptional(ctx, "IsInstalled=1 and UpdateID='"+id+"'", false)
}

func (a *Agent) searchWithOptional(ctx context.Context, criteria string, online bool) ([]Update, error) {
	return SearchAll(criteria, func(criteria string) ([]Update, error) { return a.searchOnce(ctx, criteria, online) })
}

func (a *Agent) searchOnce(ctx context.Context, criteria string, online bool) ([]Update, error) {
	return runBatch(ctx, func(b *batch) (all []Update) {
		searcher := b.getObject(b.newSession(), "CreateUpdateSearcher")
		b.setProperty(searcher, "Online", online)
		result := b.getObject(searcher, "Search", criteria)
		if code := b.getInt(result, "ResultCode"); b.err == nil && code != succeeded && code != succeededWithErrors {
			b.err = fmt.Errorf("the search of Windows Update ended with result %d; try again", code)
		}

		updates := b.getObject(result, "Updates")
		for i := range b.getInt(updates, "Count") {
			object := b.getObject(updates, "Item", i)
			u := b.readUpdate(object)
			if b.err == nil {
				all = append(all, u)
				a.storeObject(u.ID, object)
			}
		}
		return all
	})
}

func (b *batch) readUpdate(o *ole.IDispatch) Update {
	u := Update{
		ID: b.getString(b.getObject(o, "Identity"), "UpdateID"), Title: b.getString(o, "Title"), Severity: b.getString(o, "MsrcSeverity"),
		Optional: b.getBool(o, "BrowseOnly") || b.getInt(o, "DeploymentAction") == optionalInstallation,
		Staged:   b.getBool(o, "RebootRequired"), NeedsLicence: !b.getBool(o, "EulaAccepted"), Removable: b.getBool(o, "IsUninstallable"),
	}

	articles := b.getObject(o, "KBArticleIDs")
	categories := b.getObject(o, "Categories")
	for i := range b.getInt(articles, "Count") {
		u.Articles = append(u.Articles, b.getString(articles, "Item", i))
	}
	for i := range b.getInt(categories, "Count") {
		u.Categories = append(u.Categories, b.getString(b.getObject(categories, "Item", i), "CategoryID"))
	}
	return u
}

// storeObject keeps a reference to object until Close, and releases any earlier object with the
// same key.
func (a *Agent) storeObject(key string, object *ole.IDispatch) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.objects == nil {
		a.objects = map[string]*ole.IDispatch{}
	}
	if old := a.objects[key]; old != nil {
		old.Release()
	}
	object.AddRef()
	a.objects[key] = object
}

// loadObject returns the object that was stored under key. The object stays valid until the batch
// ends. If there is none, loadObject fails the batch and returns nil.
func (a *Agent) loadObject(b *batch, key string) *ole.IDispatch {
	a.mu.Lock()
	defer a.mu.Unlock()
	object := a.objects[key]
	if object != nil {
		object.AddRef()
	}
	return b.releaseLater(object, nil)
}

// Close releases the COM objects of the updates and their installers.
func (a *Agent) Close() {
	_ = com.Do(func() error { // if COM cannot start, there are no objects
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, object := range a.objects {
			object.Release()
		}
		a.objects = nil
		return nil
	})
}

// Download fetches an update that was found, and accepts its licence terms.
func (a *Agent) Download(ctx context.Context, u Update) error {
	return a.runOperation(ctx, u, "CreateUpdateDownloader", "Download")
}

// Install installs a downloaded update, and cannot be stopped. Windows does the work, so the
// installation outlives this process.
func (a *Agent) Install(u Update) error {
	return a.runOperation(context.Background(), u, "CreateUpdateInstaller", "Install")
}

// Uninstall removes an update that is Removable. Like Install, it cannot be stopped.
func (a *Agent) Uninstall(u Update) error {
	return a.runOperation(context.Background(), u, "CreateUpdateInstaller", "Uninstall")
}

// runOperation downloads, installs or uninstalls one update. createMethod is the session's method
// that creates the downloader or installer, and operation is the method to call on that object.
func (a *Agent) runOperation(ctx context.Context, u Update, createMethod, operation string) error {
	_, err := runBatch(ctx, func(b *batch) any {
		update := a.loadObject(b, u.ID)
		if update == nil {
			return nil
		}

		list := b.releaseLater(com.Create("Microsoft.Update.UpdateColl"))
		worker := b.getObject(b.newSession(), createMethod)
		b.call(list, "Add", update)
		b.setProperty(worker, "Updates", list)
		if operation != "Download" {
			b.setProperty(worker, "AllowSourcePrompts", false)
			b.setProperty(worker, "ForceQuiet", true)
		} else if u.NeedsLicence {
			b.call(update, "AcceptEula")
		}

		result := b.getObject(worker, operation)
		code := b.getInt(result, "ResultCode")
		overallResult := uint32(b.getInt(result, "HResult"))
		if b.err != nil {
			return nil
		}

		updateResult := uint32(b.getInt(b.getObject(result, "GetUpdateResult", int32(0)), "HResult"))
		// A request for another download is an error even if the result code says success. After an
		// installation, keep the installer, because Commit needs it.
		if code != succeeded || Error(updateResult) == ErrDownloadAgain {
			const unexpected = 0x80240FFF
			b.err = Error(cmp.Or(updateResult, overallResult, unexpected))
		} else if operation == "Install" {
			a.storeObject(installerPrefix+u.ID, worker)
		}
		return nil
	})
	return err
}

// installerPrefix, followed by an update's ID, is the key of the installer object that installed
// the update.
const installerPrefix = "installer of "

// Commit makes the next reboot finish an update that this Agent has installed. Without a commit, a
// feature update is only staged. Microsoft allows one call before each reboot.
func (a *Agent) Commit(u Update) error {
	_, err := runBatch(context.Background(), func(b *batch) any {
		return b.invoke(a.loadObject(b, installerPrefix+u.ID), "Commit", ole.DISPATCH_METHOD, int32(0))
	})
	return err
}

// Busy reports whether Windows is installing or removing an update.
func (*Agent) Busy() bool { return queryFlag("Microsoft.Update.Installer", "IsBusy") }

// RebootRequired reports whether an update waits for a reboot.
func (*Agent) RebootRequired() bool {
	return queryFlag("Microsoft.Update.SystemInfo", "RebootRequired")
}

// queryFlag returns a boolean property of a new object of class. It returns false if the agent does
// not answer, and leaves it to the next operation to report that.
func queryFlag(class, property string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), com.Timeout)
	defer cancel()
	value, _ := runBatch(ctx, func(b *batch) bool { return b.getBool(b.releaseLater(com.Create(class)), property) })
	return value
}

// LastSearch returns the time at which the machine last searched its update source, or the zero
// time if that is unknown.
func LastSearch(ctx context.Context) time.Time {
	lastSearch, _ := runBatch(ctx, func(b *batch) time.Time {
		v := b.call(b.getObject(b.releaseLater(com.Create("Microsoft.Update.AutoUpdate")), "Results"), "LastSearchSuccessDate")
		const unixEpoch = 25569 // in days since 1899-12-30, UTC
		if days := math.Float64frombits(uint64(v.Val)); v.VT == ole.VT_DATE && days > unixEpoch {
			return time.Unix(int64((days-unixEpoch)*86400), 0)
		}
		return time.Time{}
	})

	if info, err := os.Stat(searchStampFile()); err == nil && info.ModTime().After(lastSearch) {
		return info.ModTime()
	}
	return lastSearch
}

// batch is a sequence of COM calls that share one error. After a call has failed, the later calls
// do nothing and return zero values.
type batch struct {
	err error
	// variants and objects are released when the batch ends.
	variants []*ole.VARIANT
	objects  []*ole.IDispatch
}

// runBatch runs work with a new batch on a COM thread, and returns work's result and the batch's
// first error. If ctx ends first, runBatch returns without waiting for work.
func runBatch[T any](ctx context.Context, work func(*batch) T) (T, error) {
	var value, zero T
	done := make(chan error, 1)
	go func() { // a call cannot be cancelled, so it may be left behind
		done <- com.Do(func() error {
			b := &batch{}
			value = work(b)
			for _, v := range b.variants {
				_ = v.Clear()
			}
			for _, o := range b.objects {
				o.Release()
			}
			return b.err
		})
	}()

	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return zero, ctx.Err()
	}
}

func (b *batch) newSession() *ole.IDispatch {
	session := b.releaseLater(com.Create("Microsoft.Update.Session"))
	b.setProperty(session, "ClientApplicationID", "warren")
	return session
}

// releaseLater takes over the reference to o, and returns o. A nil o fails the batch, with err if
// that is not nil.
func (b *batch) releaseLater(o *ole.IDispatch, err error) *ole.IDispatch {
	if o == nil {
		b.err = cmp.Or(b.err, err, errors.New("the update is no longer known; try again"))
		return nil
	}
	b.objects = append(b.objects, o)
	return o
}

func (b *batch) invoke(o *ole.IDispatch, name string, dispatchFlags int16, args ...any) *ole.VARIANT {
	if b.err != nil {
		return &ole.VARIANT{}
	}

	v, err := o.InvokeWithOptionalArgs(name, dispatchFlags, args)
	if err != nil {
		b.err = fmt.Errorf("%s: %w", name, Error(com.Code(err)))
		return &ole.VARIANT{}
	}
	b.variants = append(b.variants, v)
	return v
}

// call calls a method or reads a property, as a script would.
func (b *batch) call(o *ole.IDispatch, name string, args ...any) *ole.VARIANT {
	return b.invoke(o, name, ole.DISPATCH_METHOD|ole.DISPATCH_PROPERTYGET, args...)
}

func (b *batch) setProperty(o *ole.IDispatch, name string, value any) {
	b.invoke(o, name, ole.DISPATCH_PROPERTYPUT, value)
}

func (b *batch) getObject(o *ole.IDispatch, name string, args ...any) *ole.IDispatch {
	object := b.call(o, name, args...).ToIDispatch()
	if object == nil && b.err == nil {
		b.err = fmt.Errorf("the Windows Update Agent gave no %s; try again", name)
	}
	return object
}

func (b *batch) getString(o *ole.IDispatch, name string, args ...any) string {
	return b.call(o, name, args...).ToString()
}

func (b *batch) getInt(o *ole.IDispatch, name string) int32 { return int32(b.call(o, name).Val) }

func (b *batch) getBool(o *ole.IDispatch, name string) bool { return int16(b.call(o, name).Val) != 0 }
