package mgmt

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// exportDefinitions answers with everything that is configured or declared, or with the
// objects of one virtual host, in the form that RabbitMQ imports. for=rabbitmq leaves out
// what RabbitMQ 4.3 refuses, and lists it.
func (q *request) exportDefinitions() error {
	o := definitions.ExportOptions{}
	is := q.api.Identity
	head := object{{"rabbit_version", is.Version}, {"rabbitmq_version", is.Version}, {"product_name", is.Product}, {"product_version", is.Version}}
	values := q.HTTP.URL.Query()
	switch values.Get("for") {
	case "":
		head = head.With("warren_version", is.Warren)
	case "rabbitmq":
		o.ForRabbitMQ = true
	default:
		return httpapi.BadRequest("for can only be rabbitmq")
	}
	if len(q.Params) == 0 {
		cluster := q.api.Settings.Catalog().ClusterName()
		head = append(head, member{"rabbitmq_definition_format", "cluster"}, member{"original_cluster_name", cluster},
			member{"explanation", "Definitions of cluster '" + cluster + "'"})
	} else {
		o.VHost = q.Params[0]
		if !slices.Contains(q.VHosts(), o.VHost) {
			return httpapi.BadRequest("vhost_not_found")
		}
		metadata := definitions.Metadata(q.api.Settings.Catalog(), o.VHost)
		description, _ := metadata.Get("description")
		head = append(head, member{"rabbitmq_definition_format", "single_virtual_host"}, member{"original_vhost_name", o.VHost},
			member{"explanation", "Definitions of virtual host '" + o.VHost + "'"}, member{"description", description},
			member{"metadata", metadata}, member{"limits", definitions.Limits(q.api.Settings.Catalog(), o.VHost)})
	}
	sections, leftOut := definitions.Export(q.api.Definitions, o)
	for _, f := range sections {
		head = append(head, member{f.Key, f.Value})
	}
	if o.ForRabbitMQ {
		rows := []object{}
		for _, x := range leftOut {
			rows = append(rows, object{{"kind", x.Kind}, {"vhost", x.VHost}, {"name", x.Name}, {"reason", x.Why}})
		}
		head = head.With("left_out", rows)
	}
	if name := values.Get("download"); name != "" {
		q.W.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	}
	q.Send(http.StatusOK, head) // as in RabbitMQ, the parameter columns is ignored
	return nil
}

// importDefinitions imports a file as a whole or not at all. As in RabbitMQ, the answer
// has no body. The caller can ask for a report with report=true, or with dry-run=true,
// which changes nothing. strict=true refuses a file if any object would end up different
// from the file.
func (q *request) importDefinitions() error {
	o := definitions.Options{User: q.Caller.Name, DryRun: q.DryRun()}
	var wantsReport bool
	for name, field := range map[string]*bool{"strict": &o.Strict, "report": &wantsReport} {
		if text := q.HTTP.URL.Query().Get(name); text != "" {
			var err error
			if *field, err = strconv.ParseBool(text); err != nil {
				return httpapi.BadRequest(name + " can only be true or false")
			}
		}
	}
	if len(q.Params) > 0 {
		if o.VHost = q.Params[0]; !slices.Contains(q.VHosts(), o.VHost) {
			return httpapi.NotFound("vhost_not_found")
		}
	}
	raw, redirect, err := q.definitionsFile()
	if err != nil {
		return err
	}
	f, err := definitions.Parse(raw)
	if errors.Is(err, definitions.ErrNotJSON) && !wantsReport && !o.DryRun {
		return httpapi.BadRequest("failed_to_parse_json")
	} else if err != nil {
		return httpapi.BadRequest(err.Error())
	}
	report, err := definitions.Load(q.api.Definitions.Edit, f, o)
	q.logImport(report, o, err)
	var refused *definitions.RefusedError
	switch {
	case errors.As(err, &refused) && (wantsReport || o.DryRun):
		return q.sendReport(http.StatusBadRequest, struct {
			Error  string              `json:"error"`
			Reason string              `json:"reason"`
			Report *definitions.Report `json:"report"`
		}{"bad_request", refused.Error(), report})
	case errors.As(err, &refused):
		return httpapi.BadRequest(refused.Reason)
	case err != nil:
		return httpapi.BadRequest(err.Error())
	case wantsReport || o.DryRun:
		return q.sendReport(http.StatusOK, report)
	case redirect != "":
		q.W.Header().Set("Location", redirect)
		return &httpapi.Failure{Status: http.StatusSeeOther}
	}
	return q.NoContent()
}

// forgetDefinitions deletes the objects that imports have kept because they cannot be
// created here, so that exports no longer contain them. Nothing else can be deleted this
// way.
func (q *request) forgetDefinitions() error {
	if q.HTTP.URL.Query().Get("kept") != "true" {
		return httpapi.BadRequest("only kept objects can be deleted here: say kept=true")
	}
	var changes []catalog.Change
	for _, e := range q.api.Settings.Catalog().Of(catalog.Kept) {
		if len(q.Params) == 0 || e.VHost == q.Params[0] {
			changes = append(changes, catalog.Change{Entry: e, Delete: true})
		}
	}
	if len(changes) > 0 {
		if err := q.api.Settings.ChangeCatalog(changes...); err != nil {
			return err
		}
	}
	return q.NoContent()
}

func (q *request) sendReport(status int, v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		q.SendJSON(status, b)
	}
	return err
}

func (q *request) logImport(r *definitions.Report, o definitions.Options, err error) {
	if o.DryRun {
		return
	}
	attrs := []any{"user", q.Caller.Name, "peer", q.Caller.Address}
	if o.VHost != "" {
		attrs = append(attrs, "vhost", o.VHost)
	}
	if err != nil {
		q.api.Config.Logger.Warn("definitions refused", append(attrs, "reason", err.Error())...)
		return
	}
	q.api.Config.Logger.Info("definitions imported", append(attrs, r.Attrs()...)...)
}

// definitionsFile reads the body, which is the file itself, or a form that contains it,
// as RabbitMQ's page sends it. redirect is the address to which the page then wants to be
// sent.
func (q *request) definitionsFile() (raw []byte, redirect string, err error) {
	kind, parameters, err := mime.ParseMediaType(q.HTTP.Header.Get("Content-Type"))
	switch {
	case err != nil:
		return nil, "", &httpapi.Failure{Status: http.StatusUnsupportedMediaType}
	case kind == "application/json":
		raw, err = io.ReadAll(q.HTTP.Body)
	case kind == "multipart/form-data":
		raw, redirect, err = readForm(multipart.NewReader(q.HTTP.Body, parameters["boundary"]))
	default:
		return nil, "", &httpapi.Failure{Status: http.StatusUnsupportedMediaType}
	}
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return nil, "", httpapi.BadRequest("Exceeded HTTP request body size limit")
	} else if err != nil {
		return nil, "", httpapi.BadRequest("the body cannot be read: " + err.Error())
	}
	return raw, redirect, nil
}

// maxRedirectBytes limits the address to which a form may ask to be sent.
const maxRedirectBytes = 2 << 10

func readForm(form *multipart.Reader) (file []byte, redirect string, err error) {
	file = []byte("null") // refuse a form without a file as RabbitMQ does
	for {
		part, err := form.NextPart()
		if errors.Is(err, io.EOF) {
			return file, redirect, nil
		} else if err != nil {
			return nil, "", err
		}
		switch part.FormName() {
		case "file":
			if file, err = io.ReadAll(part); err != nil {
				return nil, "", err
			}
		case "redirect":
			b, err := io.ReadAll(io.LimitReader(part, maxRedirectBytes+1))
			if err != nil {
				return nil, "", err
			}
			if redirect = string(b); !isLocal(redirect) {
				return nil, "", fmt.Errorf("redirect has to be a path of this server")
			}
		}
	}
}

// isLocal tells whether an address is on this server: a path, without another host.
func isLocal(address string) bool {
	return len(address) <= maxRedirectBytes && !strings.HasPrefix(address, "//") && !strings.ContainsAny(address, "\\\r\n") &&
		(strings.HasPrefix(address, "/") || strings.HasPrefix(address, "."))
}
