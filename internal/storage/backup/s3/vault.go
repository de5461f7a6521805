package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	client "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/storage/backup"
)

// Config says where a repository is.
type Config struct {
	URL string // s3://BUCKET/PREFIX
	// Timeout is how long a request may wait without a byte moving; 0 means DefaultTimeout.
	Timeout time.Duration
	Clock   clock.Clock // for the lock; nil: the machine's
}

// DefaultTimeout is the usual Config.Timeout.
const DefaultTimeout = time.Minute

// IsURL reports whether a repository's address means an object store.
func IsURL(address string) bool { return strings.HasPrefix(address, "s3://") }

// Open returns the vault at an address. It gets the credentials, and sends no request to the store.
func Open(ctx context.Context, c Config) (backup.Vault, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Scheme != "s3" || u.Host == "" || u.RawQuery != "" || u.User != nil {
		return nil, fmt.Errorf("%q is not an address of the form s3://BUCKET/PREFIX", c.URL)
	}
	timeout := cmp.Or(c.Timeout, DefaultTimeout)
	settings, err := config.LoadDefaultConfig(ctx,
		config.WithDefaultRegion("us-east-1"), // which most other stores accept
		config.WithHTTPClient(awshttp.NewBuildableClient().WithReadTimeout(timeout)))
	if err != nil {
		return nil, fmt.Errorf("the settings for %s: %w", c.URL, err)
	}
	if _, err := settings.Credentials.Retrieve(ctx); err != nil {
		return nil, fmt.Errorf("to use %s, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or give the machine a role: %w", c.URL, err)
	}
	v := &vault{bucket: u.Host, prefix: strings.Trim(u.Path, "/"), address: c.URL, clock: c.Clock}
	if v.clock == nil {
		v.clock = clock.Machine{}
	}
	v.client = client.NewFromConfig(settings, func(o *client.Options) {
		o.UsePathStyle = o.BaseEndpoint != nil // other stores seldom have a host name for each bucket
		// They also do not know the checksums that newer versions of the client add; see put.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		if c, ok := o.HTTPClient.(*awshttp.BuildableClient); ok { // it has the certificates of AWS_CA_BUNDLE by now
			o.HTTPClient = withTimeout(c, timeout)
		}
	})
	return v, nil
}

// vault implements backup.Vault.
type vault struct {
	client                  *client.Client
	bucket, prefix, address string
	clock                   clock.Clock
	lease                   *lease // nil while the vault is only read
}

func (v *vault) key(name string) *string {
	key := path.Join(v.prefix, name)
	return &key
}

// String implements backup.Vault.
func (v *vault) String() string { return v.address }

func (v *vault) failed(what, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s in %s: %w", what, name, v.address, err)
}

// Put implements backup.Vault.
func (v *vault) Put(ctx context.Context, name string, r io.ReadSeeker, size int64) error {
	if err := v.mayWrite(); err != nil {
		return err
	}
	if err := v.put(ctx, name, r, size); err != nil {
		return err
	}
	return v.mayWrite() // else another writer may have removed what the object refers to
}

// put sends Content-MD5, the one checksum that every store knows. The store refuses an object that
// was damaged on the way, and a bucket with Object Lock takes none without a checksum.
func (v *vault) put(ctx context.Context, name string, r io.ReadSeeker, size int64) error {
	sum := md5.New()
	_, err := io.Copy(sum, r)
	if err == nil {
		_, err = r.Seek(0, io.SeekStart)
	}
	if err == nil {
		_, err = v.client.PutObject(ctx, &client.PutObjectInput{Bucket: &v.bucket, Key: v.key(name), Body: r, ContentLength: &size,
			ContentMD5: aws.String(base64.StdEncoding.EncodeToString(sum.Sum(nil)))})
	}
	return v.failed("write", name, err)
}

// List implements backup.Vault.
func (v *vault) List(ctx context.Context, folder string) (map[string]int64, error) {
	objects, err := v.objects(ctx, folder)
	sizes := make(map[string]int64, len(objects))
	for name, o := range objects {
		sizes[name] = aws.ToInt64(o.Size)
	}
	return sizes, err
}

// objects returns the objects of a folder by name. It leaves out those in deeper folders, which may
// be another repository's.
func (v *vault) objects(ctx context.Context, folder string) (map[string]types.Object, error) {
	all := map[string]types.Object{}
	prefix := *v.key(folder) + "/"
	pages := client.NewListObjectsV2Paginator(v.client, &client.ListObjectsV2Input{Bucket: &v.bucket, Prefix: &prefix})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, v.failed("list", folder, err)
		}
		for _, o := range page.Contents {
			if name := strings.TrimPrefix(aws.ToString(o.Key), prefix); name != "" && !strings.Contains(name, "/") {
				all[name] = o
			}
		}
	}
	return all, nil
}

// Remove implements backup.Vault.
func (v *vault) Remove(ctx context.Context, name string) error {
	if err := v.mayWrite(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, removeWithin)
	defer cancel()
	return v.remove(ctx, name)
}

func (v *vault) remove(ctx context.Context, name string) error {
	_, err := v.client.DeleteObject(ctx, &client.DeleteObjectInput{Bucket: &v.bucket, Key: v.key(name)})
	return v.failed("remove", name, err)
}
