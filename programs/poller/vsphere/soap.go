package vsphere

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"warren/internal/retry"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/server"
)

const (
	product = "vSphere"
	// pageSize is how many objects one answer has.
	pageSize = 200
	// codeExpired is the code of the refusal of a call whose login has ended.
	codeExpired = "NotAuthenticated"
)

// login is a session token that several goroutines share. The zero value is ready.
type login struct {
	// mu is held while logging in, so that the others wait for that and do not log in too.
	mu     sync.Mutex
	token  string
	logins server.Logins
}

// withLogin makes a call with the shared token. If that has expired, it logs in and makes the call
// once more.
func withLogin[T any](l *login, logIn func() (string, error), call func(token string) (T, error)) (result T, err error) {
	var token string
	for range 2 {
		if token, err = l.get(token, logIn); err != nil {
			return result, err
		}
		if result, err = call(token); cloud.CodeOf(err) != codeExpired {
			break
		}
	}
	return result, err
}

// get returns the shared token. It logs in if there is none, or if the token is stale, which the
// caller has found expired.
func (l *login) get(stale string, logIn func() (string, error)) (_ string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.token != "" && l.token != stale {
		return l.token, nil
	}
	if err := l.logins.CheckPause(); err != nil {
		return "", cloud.Refuse("%v", err)
	}
	l.token, err = logIn()
	if errors.Is(err, server.ErrRefused) {
		return "", cloud.Refuse("%v", l.logins.Failed(err))
	}
	if err == nil {
		l.logins.Succeeded()
	}
	return l.token, err
}

// end logs out. If that fails, it keeps the token, which may still be valid.
func (l *login) end(logOut func(token string) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.token != "" {
		if err := logOut(l.token); err == nil || cloud.CodeOf(err) == codeExpired {
			l.token = ""
		}
	}
}

// soap calls the vSphere Web Services API. Arguments are XML, in the order of its schema.
type soap struct {
	*cloud.Client
	url, user, password string
	login               login
	// content is the ServiceContent. login.mu guards it.
	content *cloud.Element
}

// element returns an XML element with value as its text.
func element(name string, value any) string {
	var text strings.Builder
	_ = xml.EscapeText(&text, fmt.Append(nil, value)) // a Builder does not fail
	return "<" + name + ">" + text.String() + "</" + name + ">"
}

// refElement returns an XML element that refers to a managed object.
func refElement(name, typ, id string) string {
	return "<" + name + ` type="` + typ + `"` + strings.TrimPrefix(element(name, id), "<"+name)
}

// post makes one call with a session cookie, which may be empty. It returns the response, and the
// cookie to use from then on.
func (s *soap) post(ctx context.Context, cookie, method, args string) (*cloud.Element, string, error) {
	envelope := xml.Header + `<Envelope xmlns="http://schemas.xmlsoap.org/soap/envelope/" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"><Body><` +
		method + ` xmlns="urn:vim25">` + args + `</` + method + `></Body></Envelope>`
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, strings.NewReader(envelope))
	if err != nil {
		return nil, "", err
	}
	req.Header.Set("Content-Type", `text/xml; charset="utf-8"`)
	req.Header.Set("SOAPAction", "urn:vim25/6.5")
	if cookie != "" {
		req.Header.Set("Cookie", cookie)
	}
	answer, err := s.Do(req)
	if err != nil {
		return nil, "", err
	}
	body := cloud.ParseXML(answer.Body).One("Body")
	if fault := body.One("Fault"); fault != nil {
		code := ""
		if detail := fault.One("detail"); detail != nil && len(detail.Children) > 0 {
			code = cmp.Or(detail.Children[0].Type, strings.TrimSuffix(detail.Children[0].Name, "Fault"))
		}
		return nil, "", s.refusal(method, code, fault.Text("faultstring"))
	}
	response := body.One(method + "Response")
	if answer.Status != http.StatusOK || response == nil {
		return nil, "", answer.Unexpected(product)
	}
	for _, c := range answer.Cookies {
		if c.Name == "vmware_soap_session" {
			cookie = (&http.Cookie{Name: c.Name, Value: c.Value, Quoted: c.Quoted}).String()
		}
	}
	return response, cookie, nil
}

// refusal returns the error for a SOAP fault. It is a *cloud.Refusal unless the login was refused
// or the call may have had an effect.
func (s *soap) refusal(method, code, message string) error {
	r := &cloud.Refusal{Code: fmt.Sprintf("%.60s", s.Quote(code)), Detail: s.Quote(message)}
	r.Why = fmt.Sprintf("%s refuses %s with %s", product, method, cmp.Or(r.Code, "a fault"))
	switch code {
	case "InvalidLogin", "PasswordExpired":
		return fmt.Errorf("%w, or the password has expired; give a new one with warren sources set --secret-file", server.ErrRefused)
	case codeExpired:
		r.Why = product + " ends each login at once; check the user's permissions, and any proxy before it"
	case "NoPermission":
		r.Why = fmt.Sprintf("permission denied for %s; give the user a role that allows it, with propagation to children", method)
	case "ToolsUnavailable":
		r.Why = "VMware Tools do not run in the guest, so it cannot be asked to shut down; warren shutdown --force switches it off"
		r.Detail = ""
	case "HostCommunication", "SystemError", "Timedout": // these can come after the host has acted
		return fmt.Errorf("%s fails in %s with %s; check the health of the server and its hosts", product, method, code)
	case "RestrictedVersion":
		r.Why = "the host's licence allows no changes through the API"
	}
	return r
}

// logIn reads the ServiceContent, logs in and returns the session cookie. The login goes on for a
// while after ctx has ended, since a session whose cookie is lost cannot be ended. The caller holds
// login.mu.
func (s *soap) logIn(ctx context.Context) (string, error) {
	found, err := cloud.RetryThrottled(ctx, func() (*cloud.Element, error) {
		found, _, err := s.post(ctx, "", "RetrieveServiceContent", refElement("_this", "ServiceInstance", "ServiceInstance"))
		return found, err
	})
	s.content = cmp.Or(found.One("returnval"), s.content)
	if err != nil || s.content == nil {
		return "", cmp.Or(err, cloud.Malformed(product))
	}
	ctx, cancel := withOvertime(ctx)
	defer cancel()
	_, cookie, err := s.post(ctx, "", "Login", refElement("_this", "SessionManager", s.content.Text("sessionManager"))+element("userName", s.user)+element("password", s.password))
	if err == nil && cookie == "" {
		err = cloud.Malformed(product)
	}
	return cookie, err
}

// withOvertime returns a context that ends cloud.Overtime later than ctx.
func withOvertime(ctx context.Context) (context.Context, func()) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		retry.Pause(later, cloud.Overtime)
		cancel()
	})
	return later, func() {
		stop()
		cancel()
	}
}

// serviceContent logs in if necessary, and returns the ServiceContent, which names the managers.
func (s *soap) serviceContent(ctx context.Context) (*cloud.Element, error) {
	_, err := s.login.get("", func() (string, error) { return s.logIn(ctx) })
	s.login.mu.Lock()
	defer s.login.mu.Unlock()
	return s.content, err
}

// call calls a method of a managed object once.
func (s *soap) call(ctx context.Context, method, typ, id, args string) (*cloud.Element, error) {
	logIn := func() (string, error) { return s.logIn(ctx) }
	return withLogin(&s.login, logIn, func(cookie string) (*cloud.Element, error) {
		response, _, err := s.post(ctx, cookie, method, refElement("_this", typ, id)+args)
		return response, err
	})
}

// read makes a reading call to one of the managers in the ServiceContent.
func (s *soap) read(ctx context.Context, method, manager, args string) (*cloud.Element, error) {
	content, err := s.serviceContent(ctx)
	if err != nil {
		return nil, err
	}
	typ := map[string]string{"propertyCollector": "PropertyCollector", "viewManager": "ViewManager", "perfManager": "PerformanceManager"}[manager]
	return cloud.RetryThrottled(ctx, func() (*cloud.Element, error) { return s.call(ctx, method, typ, content.Text(manager), args) })
}

func (s *soap) logOut(ctx context.Context) {
	s.login.end(func(cookie string) error {
		_, _, err := s.post(ctx, cookie, "Logout", refElement("_this", "SessionManager", s.content.Text("sessionManager")))
		return err
	})
}

// object is a managed object with some of its properties.
type object struct {
	typ, id    string
	properties map[string]*cloud.Element
}

func (o object) text(property string) string { return o.properties[property].Text("") }

func (o object) number(property string) int { return o.properties[property].Int("") }

func (o object) isTrue(property string) bool { return o.text(property) == "true" }

// propSet returns the XML that asks for properties of one type of object.
func propSet(typ string, properties ...string) string {
	spec := element("type", typ)
	for _, p := range properties {
		spec += element("pathSet", p)
	}
	return "<propSet>" + spec + "</propSet>"
}

// objectSet returns the XML that names objects of one type.
func objectSet(typ string, ids ...string) string {
	var spec strings.Builder
	for _, id := range ids {
		spec.WriteString("<objectSet>" + refElement("obj", typ, id) + "</objectSet>")
	}
	return spec.String()
}

// retrieve calls each for the objects of a PropertyFilterSpec, on all pages.
func (s *soap) retrieve(ctx context.Context, spec string, each func(object)) error {
	return cloud.Pages(func(token string) (int, string, error) {
		method := "RetrievePropertiesEx"
		args := "<specSet>" + spec + "</specSet><options>" + element("maxObjects", pageSize) + "</options>"
		if token != "" {
			method = "ContinueRetrievePropertiesEx"
			args = element("token", token)
		}
		page, err := s.read(ctx, method, "propertyCollector", args)
		objects := page.All("returnval/objects")
		for _, found := range objects {
			o := object{id: found.Text("obj"), properties: map[string]*cloud.Element{}}
			for _, p := range found.All("propSet") {
				o.properties[p.Text("name")] = p.One("val")
			}
			for _, fault := range found.All("missingSet/fault/fault") {
				if fault.Type == codeExpired { // this call reports an ended login for each property, and does not fail
					return 0, "", s.refusal(method, codeExpired, "")
				}
			}
			if o.id != "" {
				o.typ = found.One("obj").Type
				each(o)
			}
		}
		return len(objects), page.Text("returnval/token"), err
	})
}

// askSkippingDeleted calls ask for machines. A machine that was deleted since it was listed fails
// the whole call, which is then made again for each half.
func askSkippingDeleted[T any](machines []T, ask func([]T) error) error {
	if err := ask(machines); cloud.CodeOf(err) != "ManagedObjectNotFound" {
		return err
	}
	if half := len(machines) / 2; half > 0 {
		firstErr := askSkippingDeleted(machines[:half], ask)
		secondErr := askSkippingDeleted(machines[half:], ask)
		return cmp.Or(firstErr, secondErr)
	}
	return nil
}

// retrieveOne reads properties of one object.
func (s *soap) retrieveOne(ctx context.Context, typ, id string, properties ...string) (found object, err error) {
	spec := propSet(typ, properties...) + objectSet(typ, id)
	err = s.retrieve(ctx, spec, func(o object) { found = o })
	if err == nil && found.id == "" {
		err = cloud.Malformed(product)
	}
	return found, err
}
