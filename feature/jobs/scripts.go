package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/script"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
)

// scriptService serves the script library, which consists of the built-in starter scripts and the
// documents of the kind "script".
type scriptService struct {
	jobs *Jobs
	// checkJoined fails if this machine has not joined a mesh. The reading calls check that
	// themselves, since the starter scripts need no mesh.
	checkJoined func() error
}

// decodeLibraryScript turns a verified document version into a script. Controllers do not check the
// body, so it may be unreadable. That is no error: the script is returned with its Problem set.
func decodeLibraryScript(v *fleetv1.DocumentVersion) *jobv1.LibraryScript {
	s := &jobv1.LibraryScript{}
	var stored jobv1.StoredScript
	switch {
	// A removal has no body.
	case v.GetDeleted():
	case proto.Unmarshal(v.GetBody(), &stored) != nil || identity.Unknown(stored.ProtoReflect()):
		s.Problem = "this version of warren cannot read it"
	default:
		var err error
		if s, err = script.Parse(stored.GetExtension(), string(stored.GetText())); err != nil {
			s = &jobv1.LibraryScript{Problem: err.Error(), Text: strings.ToValidUTF8(string(stored.GetText()), "\ufffd")}
		} else if v.GetAuthorRevoked() {
			// Somebody who has the revoked key and a controller can still sign with that key.
			s.Problem = "its author was revoked, so an admin has to read it and save it again"
		}
	}

	s.Name = v.GetName()
	s.Version = v.GetRevision()
	s.UniqueRevision = v.GetUniqueRevision()
	s.Author = v.GetAuthor()
	s.Time = v.GetTime()
	s.Removed = v.GetDeleted()
	s.Customer = v.GetCustomer()
	return s
}

func withoutText(s *jobv1.LibraryScript) *jobv1.LibraryScript {
	s.Text = ""
	return s
}

// readStored reads the versions of the named script from a controller. If name is nil, it reads the
// newest version of every script.
func (s scriptService) readStored(ctx context.Context, name *string) (documents.Stored, error) {
	if err := s.checkJoined(); err != nil {
		return documents.Stored{}, err
	}

	wait := directory.RequiredWait
	if name == nil {
		wait = 2 * directory.OptionalWait
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	stored, err := s.jobs.documents.Read(ctx, fleet.ScriptDocument, name)
	if err != nil && ctx.Err() != nil {
		err = fault.New(fault.Unavailable, "no controller answered within %s", wait).Try("warren status").Says(fault.NoController)
	}
	return stored, err
}

// readHistory returns the kept versions of a script, newest first. Without an error there is at
// least one.
func (s scriptService) readHistory(ctx context.Context, name string) ([]*jobv1.LibraryScript, error) {
	if starter := script.Starter(name); starter != nil {
		return []*jobv1.LibraryScript{starter}, nil
	}
	if !identity.ValidName(name) {
		return nil, noScriptError(name)
	}

	stored, err := s.readStored(ctx, &name)
	switch {
	case fault.KindOf(err) == fault.Unavailable:
		return nil, fault.New(fault.Unavailable, "the script %s is kept by the controllers, but %s", name, fault.Of(err).Message).
			Try("warren status; starter scripts and warren run --script FILE need no controller").Says(fault.NoController)
	case err != nil:
		return nil, err
	case len(stored.Versions) == 0:
		return nil, noScriptError(name)
	}

	var out []*jobv1.LibraryScript
	for _, v := range stored.Versions {
		out = append(out, decodeLibraryScript(v))
	}
	return out, nil
}

func noScriptError(name string) error {
	return fault.New(fault.NotFound, "there is no script %.70q in the library", name).Try("warren script list").Says(fault.NoSuchName, name)
}

// List implements ScriptService.
func (s scriptService) List(ctx context.Context, _ *jobv1.ListScriptsRequest) (*jobv1.ListScriptsResponse, error) {
	out := &jobv1.ListScriptsResponse{}
	stored, err := s.readStored(ctx, nil)
	if fault.KindOf(err) == fault.Unavailable {
		out.Warning = "only the starter scripts are listed: " + fault.Of(err).Message
	} else if err != nil {
		return nil, err
	}

	for _, v := range stored.Versions {
		if script.Starter(v.GetName()) == nil {
			out.Scripts = append(out.Scripts, withoutText(decodeLibraryScript(v)))
		}
	}
	for _, starter := range script.Starters() {
		out.Scripts = append(out.Scripts, withoutText(starter))
	}
	return out, nil
}

// Get implements ScriptService. The earlier versions of a removed script can be read
// for as long as they are kept.
func (s scriptService) Get(ctx context.Context, req *jobv1.ScriptRequest) (*jobv1.LibraryScript, error) {
	versions, err := s.readHistory(ctx, req.GetName())
	if err != nil {
		return nil, err
	}
	return pickVersion(versions, req.GetVersion())
}

// pickVersion returns the given version of a script, or the newest if version is 0. It fails if
// that version is a removal.
func pickVersion(versions []*jobv1.LibraryScript, version uint64) (*jobv1.LibraryScript, error) {
	newest := versions[0]
	i := slices.IndexFunc(versions, func(v *jobv1.LibraryScript) bool { return v.GetVersion() == cmp.Or(version, newest.GetVersion()) })
	switch {
	case i < 0:
		return nil, fault.New(fault.NotFound, "the library has no version %d of %s", version, newest.GetName()).Try("warren script history %s", newest.GetName()).
			Says(fault.Gone)
	case versions[i].GetRemoved():
		return nil, fault.New(fault.NotFound, "%s has removed the script %s", versions[i].GetAuthor(), newest.GetName()).Try("warren script history %s", newest.GetName()).
			Says(fault.Gone)
	}
	return versions[i], nil
}

// History implements ScriptService.
func (s scriptService) History(ctx context.Context, req *jobv1.ScriptRequest) (*jobv1.ListScriptsResponse, error) {
	versions, err := s.readHistory(ctx, req.GetName())
	for _, v := range versions {
		withoutText(v)
	}
	return &jobv1.ListScriptsResponse{Scripts: versions}, err
}

// Prepare implements ScriptService.
func (s scriptService) Prepare(ctx context.Context, req *jobv1.PrepareScriptRequest) (*jobv1.PreparedScript, error) {
	caller, err := s.jobs.caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	versions, err := s.readHistory(ctx, req.GetScript().GetName())
	if err != nil {
		return nil, err
	}

	version := req.GetScript().GetVersion()
	// A version from before a removal must not run, even if the name has been used again since.
	// Pick the removal instead, which fails below.
	for _, later := range versions {
		if version != 0 && later.GetRemoved() && later.GetVersion() > version {
			version = later.GetVersion()
		}
	}

	v, err := pickVersion(versions, version)
	if err != nil {
		return nil, err
	}
	if v.GetProblem() != "" {
		return nil, fault.New(fault.Conflict, "%s by %s cannot be run: %s", script.Label(v), v.GetAuthor(), v.GetProblem()).Try("warren script edit %s", v.GetName())
	}

	work, err := script.Bind(v, req.GetParameters(), req.GetSecrets(), req.GetArgs())
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("warren script show %s", script.Label(v)).Says(fault.ParametersRefused, err.Error())
	}

	byAdmin := slices.ContainsFunc(s.jobs.machine.Trust().Technicians(), func(t trust.Technician) bool { return t.Name == v.GetAuthor() && t.Admin && !t.Revoked })
	return &jobv1.PreparedScript{
		Script: withoutText(v), Work: work, Changes: script.ChangesMachine(work), Foreign: !v.GetStarter() && v.GetAuthor() != caller.Name && !byAdmin,
	}, nil
}

// checkParameters checks the parameters of a script against the script's header, and returns the
// work with the header's defaults filled in.
func checkParameters(work *jobv1.Work) (*jobv1.Work, error) {
	bound, err := script.Rebind(work)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s cannot be run: %w", cmp.Or(work.GetScript().GetName(), "the script"), err).
			Try("the parameters that the script's header declares").Says(fault.ParametersRefused, err.Error())
	}
	return bound, nil
}

// Put implements ScriptService.
func (s scriptService) Put(ctx context.Context, req *jobv1.PutScriptRequest) (*jobv1.PutScriptResponse, error) {
	next, err := client.ParseScript(req.GetFile(), req.GetText())
	if err != nil {
		return nil, err
	}
	next.Name = cmp.Or(req.GetName(), next.GetName())
	switch {
	case next.GetName() == "":
		return nil, fault.New(fault.Invalid, "the script needs a name of a-z, 0-9 and -").Try("--name NAME, or name: in its header").Says(fault.BadName, next.GetName())
	case script.Starter(next.GetName()) != nil:
		return nil, fault.New(fault.Conflict, "%s is a starter script, which is built in", next.GetName()).Try("another name for your copy").
			Says(fault.StarterScript, next.GetName())
	}

	w, err := s.jobs.documents.NewWriter(ctx, document.Draft{Kind: fleet.ScriptDocument, Name: next.GetName()})
	if err != nil {
		return nil, err
	}
	stored, err := s.readStored(ctx, &next.Name)
	if err != nil {
		return nil, err
	}

	response, old := &jobv1.PutScriptResponse{Script: next, Outcome: client.ScriptAdded}, stored.InForce()
	if next.Customer, err = s.jobs.documents.CustomerFor(ctx, req.Customer, old); err != nil {
		return nil, err
	}
	w.Draft.Customer = next.GetCustomer()

	if old != nil {
		oldScript := decodeLibraryScript(old)
		response.Outcome = client.ScriptChanged
		if req.GetFile() == "" {
			next.Extension = oldScript.GetExtension()
		}
		same := oldScript.GetText() == next.GetText() && oldScript.GetExtension() == next.GetExtension() && oldScript.GetCustomer() == next.GetCustomer()
		// An IfVersion of 0 demands that the script does not exist yet.
		mayExist := req.IfVersion == nil || req.GetIfVersion() != 0
		if same && oldScript.GetProblem() == "" && mayExist {
			return &jobv1.PutScriptResponse{Script: withoutText(oldScript), Outcome: client.ScriptUnchanged}, nil
		}
	}

	// Parse the script again, since it may have kept the extension of the old version.
	if _, err := script.Parse(next.GetExtension(), next.GetText()); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	if err := cmp.Or(documents.CheckRevision(fleet.ScriptDocument, next.GetName(), old, req.IfVersion), checkMayReplaceScript(old, w.Author, req)); err != nil {
		return nil, err
	}

	if w.Draft.Body, err = proto.Marshal(&jobv1.StoredScript{Extension: next.GetExtension(), Text: []byte(next.GetText())}); err != nil {
		return nil, err
	}
	next.Text = ""
	next.Author = w.Author.Name
	next.Version = 1
	if len(stored.Versions) > 0 {
		next.Version += stored.Versions[0].GetRevision()
	}
	if req.GetDryRun() {
		return response, nil
	}

	w.IfRevision = new(old.GetRevision())
	written, err := w.Write(ctx)
	next.Version = written.GetRevision()
	next.UniqueRevision = written.GetUniqueRevision()
	next.Time = written.GetTime()
	return response, err
}

// checkMayReplaceScript returns an error if the script belongs to somebody other than author,
// unless author is an admin who takes it over. old is the version in force, and may be nil.
func checkMayReplaceScript(old *fleetv1.DocumentVersion, author trust.Technician, req *jobv1.PutScriptRequest) error {
	name := old.GetName()
	owner := old.GetAuthor()
	switch {
	// A new script has no owner yet.
	case old == nil:
	case owner != author.Name && !author.Admin:
		return fault.New(fault.Denied, "the script %s belongs to %s", name, owner).Because(client.OthersScript).
			Try("ask %s or an admin, or save a copy under another name", owner).Says(fault.BelongsTo, owner)
	case owner != author.Name && !req.GetTakeOver():
		return fault.New(fault.Conflict, "the script %s belongs to %s, and saving it would make you its owner", name, owner).Try("--take-over").
			Says(fault.BelongsTo, owner)
	}
	return nil
}

// Remove implements ScriptService.
func (s scriptService) Remove(ctx context.Context, req *jobv1.RemoveScriptRequest) (*jobv1.LibraryScript, error) {
	v, err := s.Get(ctx, &jobv1.ScriptRequest{Name: req.GetName()})
	if err != nil {
		return nil, err
	}
	if v.GetStarter() {
		return nil, fault.New(fault.Conflict, "%s is a starter script, which is built in and cannot be removed", v.GetName()).Try("warren script list").
			Says(fault.StarterScript, v.GetName())
	}

	w, err := s.jobs.documents.NewWriter(ctx, document.Draft{Kind: fleet.ScriptDocument, Name: v.GetName(), Deleted: true})
	if err != nil {
		return nil, err
	}
	w.DryRun = req.GetDryRun()
	_, err = w.Write(ctx)
	return withoutText(v), err
}
