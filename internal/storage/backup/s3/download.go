package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	client "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// maxCuts is how often in a row a download may be cut before it has given a byte.
const maxCuts = 3

// download reads an object, and goes on where it was if the connection is cut. The SDK repeats only
// requests whose answer has not begun.
type download struct {
	ctx  context.Context
	v    *vault
	name string
	body io.ReadCloser // nil after a cut
	etag *string       // of the first answer, so that the rest is of the same object
	size int64         // -1 if the store does not say
	at   int64
	cuts int
}

// Get implements backup.Vault.
func (v *vault) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{ctx: ctx, v: v, name: name, size: -1}
	if err := d.request(); err != nil {
		return nil, v.failed("read", name, err)
	}
	return d, nil
}

// request asks for the rest of the object.
func (d *download) request() error {
	in := &client.GetObjectInput{Bucket: &d.v.bucket, Key: d.v.key(d.name)}
	if d.at > 0 {
		in.Range, in.IfMatch = aws.String(fmt.Sprintf("bytes=%d-", d.at)), d.etag
	}
	out, err := d.v.client.GetObject(d.ctx, in)
	var missing *types.NoSuchKey
	switch {
	case errors.As(err, &missing):
		return fs.ErrNotExist
	case err != nil:
		return err
	case d.at == 0:
		d.etag = out.ETag
		if out.ContentLength != nil {
			d.size = *out.ContentLength
		}
	case !strings.HasPrefix(aws.ToString(out.ContentRange), fmt.Sprintf("bytes %d-", d.at)):
		out.Body.Close() // read only
		return errors.New("the download was cut, and the store cannot continue it")
	}
	d.body = out.Body
	return nil
}

func (d *download) Read(b []byte) (int, error) {
	for d.at != d.size {
		if d.body == nil {
			if err := d.request(); err != nil {
				return 0, d.v.failed("read", d.name, err)
			}
		}
		n, err := d.body.Read(b)
		if d.at += int64(n); n > 0 {
			d.cuts = 0
		}
		if errors.Is(err, io.EOF) && d.size < 0 {
			d.size = d.at
		}
		if err == nil || d.at == d.size {
			return n, nil
		}
		d.Close() // read only
		if n > 0 {
			return n, nil
		}
		if d.cuts++; d.cuts > maxCuts || d.ctx.Err() != nil {
			// Not %w: the cause may be io.EOF, which callers would take for the end.
			return 0, d.v.failed("read", d.name, fmt.Errorf("the download stops after %d bytes: %v", d.at, err))
		}
	}
	return 0, io.EOF
}

func (d *download) Close() error {
	if d.body == nil {
		return nil
	}
	body := d.body
	d.body = nil
	return body.Close()
}
