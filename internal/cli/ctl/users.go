package ctl

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/cli/local"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// passwordHashing is RabbitMQ's name for salted SHA-256.
const passwordHashing = "rabbit_password_hashing_sha256"

func userVerbs() []Verb {
	hashed := flag{name: "pre-hashed-password", isSwitch: true, usage: "PASSWORD is a salted hash, as hash_password prints it"}
	return []Verb{
		{Name: "list_users", Short: "List users with their tags", run: func(c *call) error {
			return c.printList(&list{columns: "user=name tags"}, path("users"))
		}},
		{Name: "add_user", Args: "USER [PASSWORD]", Short: "Add a user without permissions; the password can come from standard input", flags: []flag{hashed}, run: addUser},
		{Name: "delete_user", Args: "USER", Short: "Delete a user", Differs: "it fails if there is no such user", run: func(c *call) error {
			err := c.delete(path("users", c.arg(0)), nil)
			return c.done(c.noUser(err), "user %s deleted", c.arg(0))
		}},
		{Name: "change_password", Args: "USER [PASSWORD]", Short: "Change a password, which can come from standard input", flags: []flag{hashed}, run: func(c *call) error {
			password, err := c.password(1)
			if err != nil {
				return err
			}
			return c.changeUser(func(u object) { setPassword(u, password, c.is(hashed.name)) }, "password of user %s changed")
		}},
		{Name: "clear_password", Args: "USER", Short: "Remove a user's password, so that the user can no longer log in with one", run: func(c *call) error {
			return c.changeUser(func(u object) { u["password_hash"] = "" }, "user %s no longer has a password")
		}},
		{Name: "set_user_tags", Args: "USER [TAG]...", Short: "Set the tags of a user, which allow access to the management API", run: func(c *call) error {
			return c.changeUser(func(u object) { u["tags"] = append([]string{}, c.args[1:]...) }, "tags of user %s set")
		}},
		{Name: "authenticate_user", Args: "USER [PASSWORD]", Short: "Check the password of a user; it can come from standard input", run: authenticateUser},
		{Name: "hash_password", local: true, Args: "[PASSWORD]", Differs: "the algorithm is SHA-256, RabbitMQ's default", Short: "Print the salted hash of a password, which can come from standard input", flags: []flag{
			{name: "hashing-algorithm", initial: passwordHashing, usage: "this one only"},
		}, run: func(c *call) error {
			if text := c.text("hashing-algorithm"); text != passwordHashing {
				return c.usage("--hashing-algorithm %s is not here, only %s", text, passwordHashing)
			}
			password, err := c.password(0)
			if err != nil {
				return err
			}
			hash, err := auth.HashPassword(password)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(c.cmd.OutOrStdout(), hash)
			return err
		}},
		{Name: "list_user_limits", Short: "List the limits of a user, or of all users", run: func(c *call) error {
			user := c.text("user")
			if user == "" && !c.is("global") {
				user = c.user
			}
			return c.printLimits("user-limits", "user", user, c.noUser)
		}, flags: []flag{{name: "user", usage: "of this user (default that of --url)"}, {name: "global", isSwitch: true, usage: "of all users"}}},
		{Name: "set_user_limits", Args: "USER LIMITS", Short: `Set limits of a user, such as {"max-connections":10,"max-channels":50}`, run: func(c *call) error {
			limits, err := c.jsonObject(1)
			if err != nil {
				return err
			}
			return c.setLimits("user-limits", c.arg(0), limits, c.noUser)
		}},
		{Name: "clear_user_limits", Args: "USER LIMIT", Short: "Remove a limit of a user, or all limits", run: func(c *call) error {
			return c.clearLimits("user-limits", c.arg(0), c.arg(1), c.noUser)
		}},
	}
}

// noUser explains the answers for a user who does not exist.
func (c *call) noUser(err error) error {
	if err != nil && strings.Contains(err.Error(), "no_such_user") {
		return fmt.Errorf("there is no user %q: see warren ctl list_users", c.arg(0))
	}
	return missing(err, "there is no user %q: see warren ctl list_users", c.arg(0))
}

// password returns a password from an argument or from stdin.
func (c *call) password(i int) (string, error) {
	if i < len(c.args) {
		return c.args[i], nil
	}
	return stdio.ReadPassword(c.cmd)
}

func setPassword(user object, password string, hashed bool) {
	delete(user, "password_hash")
	delete(user, "hashing_algorithm")
	if hashed {
		user["password_hash"] = password
		return
	}
	user["password"] = password
}

func addUser(c *call) error {
	password, err := c.password(1)
	if err != nil {
		return err
	}
	at := path("users", c.arg(0))
	switch _, err := c.api.Object(c.ctx(), at); {
	case err == nil:
		return fmt.Errorf("user %q already exists; to change the password, use change_password", c.arg(0))
	case status(err) != http.StatusNotFound:
		return err
	}
	user := object{"tags": []string{}}
	setPassword(user, password, c.is("pre-hashed-password"))
	return c.done(c.put(at, user), "user %s added, without permissions: see warren ctl set_permissions --help", c.arg(0))
}

// changeUser reads a user, changes it and sends it back, because the API can only replace
// users as a whole.
func (c *call) changeUser(change func(object), done string) error {
	at := path("users", c.arg(0))
	user, err := c.api.Object(c.ctx(), at)
	if err != nil {
		return c.noUser(err)
	}
	same := object{"tags": user["tags"], "password_hash": user["password_hash"], "hashing_algorithm": user["hashing_algorithm"]}
	change(same)
	return c.done(c.put(at, same), done, c.arg(0))
}

func authenticateUser(c *call) error {
	password, err := c.password(1)
	if err != nil {
		return err
	}
	err = c.api.As(c.arg(0), password).Send(local.WithLogin(c.ctx()), mgmtclient.Request{Method: http.MethodGet, Path: path("whoami")}, nil)
	var answer *mgmtclient.StatusError
	switch {
	case errors.As(err, &answer) && answer.Code == http.StatusUnauthorized && !strings.Contains(answer.Reason, "Not management user"):
		return fmt.Errorf("user %q cannot log in with this password (%s)", c.arg(0), answer.Reason)
	case err != nil && (answer == nil || answer.Code != http.StatusUnauthorized):
		return err
	}
	return c.say("user %s can log in", c.arg(0)) // a user without a tag may not use the API, but the password is right
}
