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
	// pageSize is how many objects one response has.
	pageSize = 200
	// codeLoginExpired is the cloud.Refusal.Code for a call whose login has ended.
	codeLoginExpired = "NotAuthenticated"
)

// sharedLogin holds a session token that several goroutines share. The zero value is ready.
type sharedLogin struct {
	// mu is held while logging in, so that other goroutines wait for the token and do not log in
	// too.
	mu      sync.Mutex
	token   string
	backoff server.LoginBackoff
}

// withLogin makes a call with the shared token. If the token has expired, it logs in and makes the
// call once more.
func withLogin[T any](l *sharedLogin, logIn func() (string, error), call func(token string) (T, error)) (result T, err error) {
	var token string
	for range 2 {
		if token, err = l.getToken(token, logIn); err != nil {
			return result, err
		}
		if result, err = call(token); cloud.CodeOf(err) != codeLoginExpired {
			break
		}
	}
	return result, err
}

// getToken returns the shared token. It logs in first if there is no token, or if the token equals
// expiredToken, which the server has just rejected.
func (l *sharedLogin) getToken(expiredToken string, logIn func() (string, error)) (_ string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.token != "" && l.token != expiredToken {
		return l.token, nil
	}

	if err := l.backoff.CheckPause(); err != nil {
		return "", cloud.Refuse("%v", err)
	}

	l.token, err = logIn()
	if errors.Is(err, server.ErrRefused) {
		return "", cloud.Refuse("%v", l.backoff.RecordFailure(err))
	}
	if err == nil {
		l.backoff.Reset()
	}
	return l.token, err
}

// endSession logs out. If that fails, it keeps the token, which may still be valid.
func (l *sharedLogin) endSession(logOut func(token string) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.token != "" {
		if err := logOut(l.token); err == nil || cloud.CodeOf(err) == codeLoginExpired {
			l.token = ""
		}
	}
}

// soapClient calls the vSphere Web Services API. The arguments of a method are passed as XML, in
// the order of the API's schema.
type soapClient struct {
	*cloud.Client
	url, user, password string
	login               sharedLogin
	// content is the ServiceContent, which names the server's managers. login.mu guards it.
	content *cloud.Element
}

// xmlElement returns an XML element with value as its text.
func xmlElement(name string, value any) string {
	var text strings.Builder
	_ = xml.EscapeText(&text, fmt.Append(nil, value)) // a Builder does not fail
	return "<" + name + ">" + text.String() + "</" + name + ">"
}

// xmlRef returns an XML element that refers to a managed object.
func xmlRef(name, typ, id string) string {
	return "<" + name + ` type="` + typ + `"` + strings.TrimPrefix(xmlElement(name, id), "<"+name)
}

// postEnvelope makes one call with a session cookie, which may be empty. It returns the response,
// and the cookie to use from then on.
func (s *soapClient) postEnvelope(ctx context.Context, cookie, method, args string) (*cloud.Element, string, error) {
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

	httpResponse, err := s.Do(req)
	if err != nil {
		return nil, "", err
	}

	body := cloud.ParseXML(httpResponse.Body).First("Body")
	if fault := body.First("Fault"); fault != nil {
		code := ""
		if detail := fault.First("detail"); detail != nil && len(detail.Children) > 0 {
			code = cmp.Or(detail.Children[0].Type, strings.TrimSuffix(detail.Children[0].Name, "Fault"))
		}
		return nil, "", s.faultError(method, code, fault.Text("faultstring"))
	}

	response := body.First(method + "Response")
	if httpResponse.Status != http.StatusOK || response == nil {
		return nil, "", httpResponse.UnexpectedError(product)
	}

	for _, c := range httpResponse.Cookies {
		if c.Name == "vmware_soap_session" {
			cookie = (&http.Cookie{Name: c.Name, Value: c.Value, Quoted: c.Quoted}).String()
		}
	}
	return response, cookie, nil
}

// faultError returns the error for a SOAP fault. It is a *cloud.Refusal unless the login was
// refused or the call may have had an effect.
func (s *soapClient) faultError(method, code, message string) error {
	r := &cloud.Refusal{Code: fmt.Sprintf("%.60s", s.Sanitise(code)), Detail: s.Sanitise(message)}
	r.Message = fmt.Sprintf("%s refuses %s with %s", product, method, cmp.Or(r.Code, "a fault"))
	switch code {
	case "InvalidLogin", "PasswordExpired":
		return fmt.Errorf("%w, or the password has expired; give a new one with warren sources set --secret-file", server.ErrRefused)
	case codeLoginExpired:
		r.Message = product + " ends each login at once; check the user's permissions, and any proxy before it"
	case "NoPermission":
		r.Message = fmt.Sprintf("permission denied for %s; give the user a role that allows it, with propagation to children", method)
	case "ToolsUnavailable":
		r.Message = "VMware Tools do not run in the guest, so it cannot be asked to shut down; warren shutdown --force switches it off"
		r.Detail = ""
	case "HostCommunication", "SystemError", "Timedout": // these can come after the host has acted
		return fmt.Errorf("%s fails in %s with %s; check the health of the server and its hosts", product, method, code)
	case "RestrictedVersion":
		r.Message = "the host's licence allows no changes through the API"
	}
	return r
}

// logIn reads the ServiceContent, logs in and returns the session cookie. The login goes on for a
// while after ctx has ended, since a session whose cookie is lost cannot be ended. The caller holds
// login.mu.
func (s *soapClient) logIn(ctx context.Context) (string, error) {
	response, err := cloud.RetryThrottled(ctx, func() (*cloud.Element, error) {
		response, _, err := s.postEnvelope(ctx, "", "RetrieveServiceContent", xmlRef("_this", "ServiceInstance", "ServiceInstance"))
		return response, err
	})
	s.content = cmp.Or(response.First("returnval"), s.content)
	if err != nil || s.content == nil {
		return "", cmp.Or(err, cloud.MalformedError(product))
	}

	ctx, cancel := withLoginGrace(ctx)
	defer cancel()
	_, cookie, err := s.postEnvelope(ctx, "", "Login", xmlRef("_this", "SessionManager", s.content.Text("sessionManager"))+xmlElement("userName", s.user)+xmlElement("password", s.password))
	if err == nil && cookie == "" {
		err = cloud.MalformedError(product)
	}
	return cookie, err
}

// withLoginGrace returns a context that ends cloud.LoginGrace later than ctx.
func withLoginGrace(ctx context.Context) (context.Context, func()) {
	extended, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		retry.Pause(extended, cloud.LoginGrace)
		cancel()
	})
	return extended, func() {
		stop()
		cancel()
	}
}

// serviceContent logs in if necessary, and returns the ServiceContent, which names the managers.
func (s *soapClient) serviceContent(ctx context.Context) (*cloud.Element, error) {
	_, err := s.login.getToken("", func() (string, error) { return s.logIn(ctx) })
	s.login.mu.Lock()
	defer s.login.mu.Unlock()
	return s.content, err
}

// call calls a method of a managed object once.
func (s *soapClient) call(ctx context.Context, method, typ, id, args string) (*cloud.Element, error) {
	logIn := func() (string, error) { return s.logIn(ctx) }
	return withLogin(&s.login, logIn, func(cookie string) (*cloud.Element, error) {
		response, _, err := s.postEnvelope(ctx, cookie, method, xmlRef("_this", typ, id)+args)
		return response, err
	})
}

// queryManager makes a read-only call to one of the managers in the ServiceContent, and repeats the
// call while it is throttled.
func (s *soapClient) queryManager(ctx context.Context, method, manager, args string) (*cloud.Element, error) {
	content, err := s.serviceContent(ctx)
	if err != nil {
		return nil, err
	}
	typ := map[string]string{"propertyCollector": "PropertyCollector", "viewManager": "ViewManager", "perfManager": "PerformanceManager"}[manager]
	return cloud.RetryThrottled(ctx, func() (*cloud.Element, error) { return s.call(ctx, method, typ, content.Text(manager), args) })
}

func (s *soapClient) logOut(ctx context.Context) {
	s.login.endSession(func(cookie string) error {
		_, _, err := s.postEnvelope(ctx, cookie, "Logout", xmlRef("_this", "SessionManager", s.content.Text("sessionManager")))
		return err
	})
}

// managedObject is a vSphere object, such as a machine or a host, with the properties that were
// read.
type managedObject struct {
	typ, id    string
	properties map[string]*cloud.Element
}

func (o managedObject) textProperty(property string) string { return o.properties[property].Text("") }

func (o managedObject) intProperty(property string) int { return o.properties[property].Int("") }

func (o managedObject) isTrue(property string) bool { return o.textProperty(property) == "true" }

// propSet returns the XML that asks for properties of one type of object.
func propSet(typ string, properties ...string) string {
	spec := xmlElement("type", typ)
	for _, p := range properties {
		spec += xmlElement("pathSet", p)
	}
	return "<propSet>" + spec + "</propSet>"
}

// objectSet returns the XML that names objects of one type.
func objectSet(typ string, ids ...string) string {
	var spec strings.Builder
	for _, id := range ids {
		spec.WriteString("<objectSet>" + xmlRef("obj", typ, id) + "</objectSet>")
	}
	return spec.String()
}

// retrieveObjects calls fn for each object that the PropertyFilterSpec spec selects, on all pages.
func (s *soapClient) retrieveObjects(ctx context.Context, spec string, fn func(managedObject)) error {
	return cloud.ForEachPage(func(token string) (int, string, error) {
		method := "RetrievePropertiesEx"
		args := "<specSet>" + spec + "</specSet><options>" + xmlElement("maxObjects", pageSize) + "</options>"
		if token != "" {
			method = "ContinueRetrievePropertiesEx"
			args = xmlElement("token", token)
		}

		page, err := s.queryManager(ctx, method, "propertyCollector", args)
		objects := page.All("returnval/objects")
		for _, found := range objects {
			o := managedObject{id: found.Text("obj"), properties: map[string]*cloud.Element{}}
			for _, p := range found.All("propSet") {
				o.properties[p.Text("name")] = p.First("val")
			}
			for _, fault := range found.All("missingSet/fault/fault") {
				// If the login has ended, this method does not fail, but reports the fault for each
				// property.
				if fault.Type == codeLoginExpired {
					return 0, "", s.faultError(method, codeLoginExpired, "")
				}
			}
			if o.id != "" {
				o.typ = found.First("obj").Type
				fn(o)
			}
		}
		return len(objects), page.Text("returnval/token"), err
	})
}

// querySkippingDeleted calls query for the machines. A machine that has been deleted since it was
// listed makes the whole call fail. The call is then repeated for each half, until the deleted
// machine is alone and can be skipped.
func querySkippingDeleted[T any](machines []T, query func([]T) error) error {
	if err := query(machines); cloud.CodeOf(err) != "ManagedObjectNotFound" {
		return err
	}
	if half := len(machines) / 2; half > 0 {
		firstErr := querySkippingDeleted(machines[:half], query)
		secondErr := querySkippingDeleted(machines[half:], query)
		return cmp.Or(firstErr, secondErr)
	}
	return nil
}

// retrieveOne reads properties of one object.
func (s *soapClient) retrieveOne(ctx context.Context, typ, id string, properties ...string) (found managedObject, err error) {
	spec := propSet(typ, properties...) + objectSet(typ, id)
	err = s.retrieveObjects(ctx, spec, func(o managedObject) { found = o })
	if err == nil && found.id == "" {
		err = cloud.MalformedError(product)
	}
	return found, err
}
