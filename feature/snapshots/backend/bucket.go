package backend

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// bucketFreeBytes is the free space that is assumed for a bucket, which reports none: 1 TiB.
const bucketFreeBytes = 1 << 40

// Bucket is a Backend in an S3 bucket, which it addresses with path-style URLs.
type Bucket struct {
	base url.URL // ends with the bucket's name
	// prefix is the store's folder in the bucket, with a final slash, or empty.
	prefix              string
	region              string
	accessKeyID, secret string
	client              *http.Client
	entriesPerPage      int
}

// ParseBucket parses and checks a URL such as https://s3.example.com/bucket/folder.
func ParseBucket(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || !isBucketURL(u) {
		return nil, errors.New("a bucket is named by a URL such as https://s3.eu-central-1.amazonaws.com/BUCKET")
	}
	return u, nil
}

func isBucketURL(u *url.URL) bool {
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	hasExtras := u.User != nil || u.RawQuery != "" || u.Fragment != ""
	plainPath := regexp.MustCompile(`^(/\w[\w.-]*)+$`).MatchString(u.EscapedPath())
	return isHTTP && u.Host != "" && !hasExtras && plainPath
}

// NewBucket returns a client of a bucket, without contacting it. credentials are an access key's ID,
// a colon and the key's secret.
func NewBucket(address, region, credentials string) (*Bucket, error) {
	u, err := ParseBucket(address)
	if err != nil {
		return nil, err
	}
	b := &Bucket{base: *u, region: cmp.Or(region, "us-east-1"), entriesPerPage: 1000}
	b.accessKeyID, b.secret, _ = strings.Cut(credentials, ":")
	name, folder, hasFolder := strings.Cut(u.Path[1:], "/")
	b.base.Path = "/" + name
	if hasFolder {
		b.prefix = folder + "/"
	}
	b.client = &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DisableCompression: true, MaxIdleConnsPerHost: 16,
			IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 30 * time.Second, ResponseHeaderTimeout: 2 * time.Minute,
		},
	}
	return b, nil
}

// newRequest returns an unsigned request for a file, or for the bucket itself if name is empty.
func (b *Bucket) newRequest(ctx context.Context, method, name string) *http.Request {
	u := b.base
	if name != "" {
		u.Path += "/" + b.prefix + name
	}
	return (&http.Request{Method: method, URL: &u, Header: http.Header{}}).WithContext(ctx)
}

// sign adds the headers of AWS Signature Version 4 to a request. bodySum is the body's Sum.
func (b *Bucket) sign(r *http.Request, bodySum string) {
	const signedHeaders = "host;x-amz-content-sha256;x-amz-date"
	timestamp := time.Now().UTC().Format("20060102T150405Z")
	scopeParts := []string{timestamp[:8], b.region, "s3", "aws4_request"}
	scope := strings.Join(scopeParts, "/")
	canonicalRequest := fmt.Sprintf("%s\n%s\n%s\nhost:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n%s\n%[5]s",
		r.Method, r.URL.EscapedPath(), r.URL.RawQuery, r.URL.Host, bodySum, timestamp, signedHeaders)
	stringToSign := "AWS4-HMAC-SHA256\n" + timestamp + "\n" + scope + "\n" + Sum([]byte(canonicalRequest))
	signingKey := []byte("AWS4" + b.secret)
	for _, part := range scopeParts {
		signingKey = hmacSHA256(signingKey, part)
	}
	signature := hmacSHA256(signingKey, stringToSign)
	r.Header.Set("X-Amz-Content-Sha256", bodySum)
	r.Header.Set("X-Amz-Date", timestamp)
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", b.accessKeyID, scope, signedHeaders, signature))
}

func hmacSHA256(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// send signs and sends a request, and turns a status of 300 or above into an error. bodySum is the
// body's Sum. The caller closes the body of the response.
func (b *Bucket) send(r *http.Request, bodySum string) (*http.Response, error) {
	b.sign(r, bodySum)
	res, err := b.client.Do(r)
	if err != nil || res.StatusCode < http.StatusMultipleChoices {
		return res, err
	}
	defer res.Body.Close()
	var failure struct{ Code, Message string }
	_ = xml.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(&failure) // the answer to HEAD has no body
	if res.StatusCode == http.StatusNotFound && failure.Code != "NoSuchBucket" {
		return nil, fs.ErrNotExist
	}
	if failure.Code == "XAmzContentSHA256Mismatch" {
		return nil, ErrHash
	}
	explanation := strings.Trim(failure.Code+": "+failure.Message, ": ")
	return nil, fmt.Errorf("the bucket answered %.200s", cmp.Or(explanation, res.Status))
}

// Get implements Backend.
func (b *Bucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	r := b.newRequest(ctx, http.MethodGet, name)
	if length > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	} else if offset > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	res, err := b.send(r, Sum(nil))
	if err != nil {
		return nil, 0, err
	}
	return res.Body, res.ContentLength, nil
}

// Size implements Backend.
func (b *Bucket) Size(ctx context.Context, name string) (int64, error) {
	res, err := b.send(b.newRequest(ctx, http.MethodHead, name), Sum(nil))
	if err != nil {
		return 0, err
	}
	return res.ContentLength, res.Body.Close()
}

// Put implements Backend. The server compares the hash, which is part of the signature.
func (b *Bucket) Put(ctx context.Context, name string, content io.Reader, size int64, sum string) error {
	r := b.newRequest(ctx, http.MethodPut, name)
	r.ContentLength = size
	if size > 0 {
		r.Body = io.NopCloser(content)
	}
	res, err := b.send(r, sum)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// Delete implements Backend.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	res, err := b.send(b.newRequest(ctx, http.MethodDelete, name), Sum(nil))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return res.Body.Close()
}

// Files implements Backend.
func (b *Bucket) Files(ctx context.Context, folder string) ([]File, error) {
	files, _, err := b.list(ctx, url.Values{"prefix": {b.prefix + folder + "/"}})
	for i := range files {
		files[i].Name = path.Base(files[i].Name)
	}
	return files, err
}

// DeleteFolder implements Backend.
func (b *Bucket) DeleteFolder(ctx context.Context, folder string) error {
	files, _, err := b.list(ctx, url.Values{"prefix": {b.prefix + folder + "/"}})
	if err != nil {
		return err
	}

	deleting, ctx := errgroup.WithContext(ctx)
	deleting.SetLimit(8)
	for _, f := range files {
		deleting.Go(func() error { return b.Delete(ctx, f.Name) })
	}
	return deleting.Wait()
}

// Folders implements Backend.
func (b *Bucket) Folders(ctx context.Context) ([]string, error) {
	_, folders, err := b.list(ctx, url.Values{"prefix": {b.prefix}, "delimiter": {"/"}})
	return folders, err
}

// list calls S3's ListObjectsV2 with query, page by page, and returns files by their whole names and
// folders by their base names.
func (b *Bucket) list(ctx context.Context, query url.Values) (files []File, folders []string, _ error) {
	query.Set("list-type", "2")
	query.Set("max-keys", fmt.Sprint(b.entriesPerPage))
	for {
		r := b.newRequest(ctx, http.MethodGet, "")
		r.URL.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // as the signature requires
		res, err := b.send(r, Sum(nil))
		if err != nil {
			return nil, nil, err
		}
		var page struct {
			XMLName  xml.Name `xml:"ListBucketResult"`
			Contents []struct {
				Key          string
				Size         int64
				LastModified time.Time
			}
			CommonPrefixes        []struct{ Prefix string }
			NextContinuationToken string
		}
		err = xml.NewDecoder(io.LimitReader(res.Body, 16<<20)).Decode(&page)
		_ = res.Body.Close()
		if err != nil {
			return nil, nil, fmt.Errorf("list the bucket: %w", err)
		}
		for _, entry := range page.Contents {
			files = append(files, File{Name: strings.TrimPrefix(entry.Key, b.prefix), Size: entry.Size, Modified: entry.LastModified})
		}
		for _, entry := range page.CommonPrefixes {
			folders = append(folders, path.Base(entry.Prefix))
		}
		if page.NextContinuationToken == "" {
			return files, folders, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// Free implements Backend.
func (b *Bucket) Free() int64 { return bucketFreeBytes }
