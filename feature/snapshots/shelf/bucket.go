package shelf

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
)

// bucketRoom is what a bucket counts as having free: 1 TiB.
const bucketRoom = 1 << 40

// Bucket is a Shelf in an S3 bucket, which it addresses by path.
type Bucket struct {
	base           url.URL // up to the bucket's name
	prefix         string
	region, id     string
	secret         string
	client         *http.Client
	entriesPerPage int
}

// ParseBucket checks a URL such as https://s3.example.com/bucket/folder.
func ParseBucket(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" ||
		!regexp.MustCompile(`^(/\w[\w.-]*)+$`).MatchString(u.EscapedPath()) {
		return nil, errors.New("a bucket is named by a URL such as https://s3.eu-central-1.amazonaws.com/BUCKET")
	}
	return u, nil
}

// NewBucket dials nothing. credentials are an access key's ID, a colon and its secret.
func NewBucket(address, region, credentials string) (*Bucket, error) {
	u, err := ParseBucket(address)
	if err != nil {
		return nil, err
	}
	b := &Bucket{base: *u, region: cmp.Or(region, "us-east-1"), entriesPerPage: 1000}
	b.id, b.secret, _ = strings.Cut(credentials, ":")
	name, folder, has := strings.Cut(u.Path[1:], "/")
	b.base.Path = "/" + name
	if has {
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

// request is for a file, or for the bucket where name is empty.
func (b *Bucket) request(ctx context.Context, method, name string) *http.Request {
	u := b.base
	if name != "" {
		u.Path += "/" + b.prefix + name
	}
	return (&http.Request{Method: method, URL: &u, Header: http.Header{}}).WithContext(ctx)
}

// do signs a request with AWS Signature Version 4, and sends it. sum is the body's hash.
func (b *Bucket) do(r *http.Request, sum string) (*http.Response, error) {
	const headers = "host;x-amz-content-sha256;x-amz-date"
	now := time.Now().UTC().Format("20060102T150405Z")
	scope := []string{now[:8], b.region, "s3", "aws4_request"}
	canonical := fmt.Sprintf("%s\n%s\n%s\nhost:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n%s\n%[5]s",
		r.Method, r.URL.EscapedPath(), r.URL.RawQuery, r.URL.Host, sum, now, headers)
	key := []byte("AWS4" + b.secret)
	for _, part := range append(scope, "AWS4-HMAC-SHA256\n"+now+"\n"+strings.Join(scope, "/")+"\n"+Sum([]byte(canonical))) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	r.Header.Set("X-Amz-Content-Sha256", sum)
	r.Header.Set("X-Amz-Date", now)
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", b.id, strings.Join(scope, "/"), headers, key))
	res, err := b.client.Do(r)
	if err != nil || res.StatusCode < http.StatusMultipleChoices {
		return res, err
	}
	defer res.Body.Close()
	var said struct{ Code, Message string }
	_ = xml.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(&said) // the answer to HEAD has no body
	if res.StatusCode == http.StatusNotFound && said.Code != "NoSuchBucket" {
		return nil, fs.ErrNotExist
	}
	if said.Code == "XAmzContentSHA256Mismatch" {
		return nil, ErrHash
	}
	return nil, fmt.Errorf("the bucket answered %.200s", cmp.Or(strings.Trim(said.Code+": "+said.Message, ": "), res.Status))
}

// Get implements Shelf.
func (b *Bucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	r := b.request(ctx, http.MethodGet, name)
	if length > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	} else if offset > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	res, err := b.do(r, Sum(nil))
	if err != nil {
		return nil, 0, err
	}
	return res.Body, res.ContentLength, nil
}

// Size implements Shelf.
func (b *Bucket) Size(ctx context.Context, name string) (int64, error) {
	res, err := b.do(b.request(ctx, http.MethodHead, name), Sum(nil))
	if err != nil {
		return 0, err
	}
	return res.ContentLength, res.Body.Close()
}

// Put implements Shelf. The server compares the hash, which is part of the signature.
func (b *Bucket) Put(ctx context.Context, name string, content io.Reader, size int64, sum string) error {
	r := b.request(ctx, http.MethodPut, name)
	r.ContentLength = size
	if size > 0 {
		r.Body = io.NopCloser(content)
	}
	res, err := b.do(r, sum)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// Delete implements Shelf.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	res, err := b.do(b.request(ctx, http.MethodDelete, name), Sum(nil))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return res.Body.Close()
}

// Files implements Shelf.
func (b *Bucket) Files(ctx context.Context, folder string) ([]File, error) {
	files, _, err := b.list(ctx, url.Values{"prefix": {b.prefix + folder + "/"}})
	return files, err
}

// Folders implements Shelf.
func (b *Bucket) Folders(ctx context.Context) ([]string, error) {
	_, folders, err := b.list(ctx, url.Values{"prefix": {b.prefix}, "delimiter": {"/"}})
	return folders, err
}

func (b *Bucket) list(ctx context.Context, query url.Values) (files []File, folders []string, _ error) {
	query.Set("list-type", "2")
	query.Set("max-keys", fmt.Sprint(b.entriesPerPage))
	for {
		r := b.request(ctx, http.MethodGet, "")
		r.URL.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
		res, err := b.do(r, Sum(nil))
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
		for _, c := range page.Contents {
			files = append(files, File{path.Base(c.Key), c.Size, c.LastModified})
		}
		for _, c := range page.CommonPrefixes {
			folders = append(folders, path.Base(c.Prefix))
		}
		if page.NextContinuationToken == "" {
			return files, folders, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// Free implements Shelf.
func (b *Bucket) Free() int64 { return bucketRoom }
