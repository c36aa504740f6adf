"""A small site on Tiny SNS: sign up, post, follow, and a home page that updates itself. `make web` starts it.

The site stores nothing. A cookie holds the visitor's name and token, and `check_account` has the service verify both
before every route, so any worker process can serve any request.

The service cannot recover a token. So a browser gets its token before the sign-up, and no sign-up replaces it.
"""

import json
import re
import secrets
import threading
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any, NoReturn

from flask import Flask, Response, abort, g, redirect, render_template, request, stream_with_context, url_for
from flask.typing import ResponseReturnValue
from werkzeug.exceptions import HTTPException

from tinysns.client import BlockingClient, BlockingUser, Reason, Refusal, ReloadNeeded, SnsError, Wait

KEEP_ALIVE_SECONDS = 2.0  # a server notices a closed tab only when it writes to it
COOKIE, COOKIE_SECONDS = "account", 365 * 24 * 3600
TOKEN = re.compile(r"[A-Za-z0-9_-]{1,100}")
OPEN_ENDPOINTS = {"sign_up_form", "sign_up", "sign_in"}  # all others need an account
NO_ACCOUNT = (Reason.UNKNOWN_USER, Reason.NOT_REGISTERED, Reason.DENIED, Reason.INVALID)
STATUSES = {
    Reason.INVALID: HTTPStatus.BAD_REQUEST,
    Reason.INVALID_TARGET: HTTPStatus.BAD_REQUEST,
    Reason.CURSOR_AHEAD: HTTPStatus.BAD_REQUEST,
    Reason.DENIED: HTTPStatus.FORBIDDEN,
    Reason.UNKNOWN_USER: HTTPStatus.NOT_FOUND,
    Reason.NAME_TAKEN: HTTPStatus.CONFLICT,
}

app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 256 * 1024
outage = threading.Event()


def on_wait(wait: Wait) -> None:
    if wait.over:
        outage.clear()
    else:
        outage.set()
        app.logger.warning("%s waits for the service (%s); see `sns status`", wait.what, wait.reason or "no answer")


client = BlockingClient(on_wait=on_wait)  # it finds the playground, or uses SNS_ROUTERS and SNS_CA. Threads share it


@app.before_request
def check_account() -> ResponseReturnValue | None:
    """Send a visitor without an account to the sign-up. This runs before every route, so a new one needs no check."""
    if request.endpoint == "static":  # an error page needs its style during an outage
        return None
    if request.method == "POST" and request.headers.get("Sec-Fetch-Site", "same-origin") != "same-origin":
        abort(HTTPStatus.FORBIDDEN)  # a form on another site
    client.connect()  # only the first request of a worker waits here. A connection made before the fork would not work
    name = request.cookies.get(COOKIE, "").partition(":")[0]
    if is_account(name, my_token()):
        g.name = name
    elif request.endpoint not in OPEN_ENDPOINTS:
        return see("sign_up_form")
    return None


def my_name() -> str:
    """Return the verified name of the visitor; empty without an account."""
    return str(g.get("name", ""))


def my_token() -> str:
    """Return the token of this browser; empty at its first visit."""
    token = request.cookies.get(COOKIE, "").partition(":")[2]
    return token if TOKEN.fullmatch(token) else ""


def me() -> BlockingUser:
    return client.user(my_name(), token=my_token())


def is_account(name: str, token: str) -> bool:
    """Return whether the name is registered with this token. An outage raises SnsError, because it may be.

    Other calls do not prove that, because the service lets anyone use a name that is not registered.
    """
    try:
        return bool(name and TOKEN.fullmatch(token)) and client.user(name, token=token).verify_token()
    except SnsError as e:
        if e.reason not in NO_ACCOUNT:
            raise
        return False


def refuse_second_account(name: str) -> None:
    if my_name() not in ("", name):
        refuse(f"You are signed in as {my_name()}. For another account, use a private window.", HTTPStatus.CONFLICT)


def refuse(sentence: str, status: HTTPStatus) -> NoReturn:
    abort(error_page(sentence, status))


def error_page(sentence: str, status: HTTPStatus) -> Response:
    """Show the error above the form that caused it, with what the visitor has typed."""
    may_retry = status is HTTPStatus.SERVICE_UNAVAILABLE  # this attempt or an earlier one may have worked
    page = render_template("error.html", error=sentence, may_retry=may_retry, typed=request.form)
    return Response(page, status)


def see(endpoint: str, **values: Any) -> ResponseReturnValue:
    return redirect(url_for(endpoint, **values), HTTPStatus.SEE_OTHER)


def with_cookie(page: ResponseReturnValue, name: str, token: str) -> Response:
    response = app.make_response(page)
    response.set_cookie(COOKIE, f"{name}:{token}", COOKIE_SECONDS, httponly=True, samesite="Lax")
    return response


app.jinja_env.globals.update(my_name=my_name, my_token=my_token, random_text=secrets.token_urlsafe)


@app.template_filter()
def time_of(unix_ns: int) -> str:
    return datetime.fromtimestamp(unix_ns / 1e9, UTC).strftime("%d %b %Y, %H:%M UTC")


@app.errorhandler(SnsError)
def show_service_error(error: SnsError) -> ResponseReturnValue:
    sentence = "Nobody has this name." if error.reason is Reason.UNKNOWN_USER else str(error)
    return error_page(sentence, STATUSES.get(error.reason, HTTPStatus.SERVICE_UNAVAILABLE))


@app.errorhandler(HTTPException)
def show_http_error(error: HTTPException) -> ResponseReturnValue:
    return render_template("error.html", heading=error.name, error=error.description), error.code or 500


@app.get("/sign-up")
def sign_up_form() -> ResponseReturnValue:
    if my_name():
        return see("home")
    page = render_template("sign_up.html")
    return page if my_token() else with_cookie(page, "", secrets.token_urlsafe(32))


@app.post("/sign-up")
def sign_up() -> ResponseReturnValue:
    """A visitor whose answer was lost signs up again, with the same token, and still gets the name."""
    name = request.form["name"].strip()
    token = my_token() or request.form.get("token", "")  # a program without cookies sends its own
    if not TOKEN.fullmatch(token):
        refuse("This browser sent no token. Allow cookies, and start again at Home.", HTTPStatus.BAD_REQUEST)
    refuse_second_account(name)
    if not is_account(name, token):
        client.user(name).register(token, new=True)
    return with_cookie(see("home"), name, token)


@app.post("/sign-in")
def sign_in() -> ResponseReturnValue:
    name = request.form["name"].strip()
    token = request.form["token"].strip()
    refuse_second_account(name)
    if not is_account(name, token):
        refuse(f"No account has the name {name} and this token. Check both.", HTTPStatus.FORBIDDEN)
    return with_cookie(see("home"), name, token)


@app.get("/")
def home() -> ResponseReturnValue:
    cursor = request.args.get("before", 0, type=int)
    page = me().timeline_page(cursor)
    html = render_template("home.html", page=page, is_live=not cursor, people=client.users_page(limit=10))
    return with_cookie(html, my_name(), my_token())  # for another year


@app.get("/people")
def people() -> ResponseReturnValue:
    prefix = request.args.get("prefix", "").strip().removeprefix("@")
    page = client.users_page(request.args.get("after", ""), prefix=prefix, limit=50)
    return render_template("people.html", people=page, prefix=prefix)


@app.get("/events")
def events() -> ResponseReturnValue:
    """Send new and deleted posts as server-sent events. After a break, the browser sends the id of the last one."""
    cursor = request.headers.get("Last-Event-ID", type=int) or request.args.get("after", 0, type=int)
    try:
        timeline = me().timeline(cursor, deletions=True).open()
    except ReloadNeeded:  # for example after a restore: the page may show posts that are gone
        return Response("event: reload\ndata:\n\n", mimetype="text/event-stream")

    def each_event() -> Iterator[str]:
        with timeline, suppress(ReloadNeeded):  # the browser reconnects, and is then told to reload
            yield "retry: 1000\n\n"
            while True:
                state = "waiting for the service" if outage.is_set() else "live"
                yield f"event: state\nid: {timeline.cursor}\ndata: {state}\n\n"
                if (post := timeline.get(KEEP_ALIVE_SECONDS)) is None:
                    continue
                html = "" if post.deleted else render_template("post.html", post=post)
                data = json.dumps({"id": f"post-{post.position}", "html": html})
                yield f"id: {timeline.cursor}\ndata: {data}\n\n"

    return Response(stream_with_context(each_event()), mimetype="text/event-stream")


@app.get("/@<name>")
def profile(name: str) -> ResponseReturnValue:
    is_followed = my_name() in client.followers_page(name, prefix=my_name(), limit=1).users
    return render_template(
        "profile.html",
        name=name,
        page=client.author_page(name, request.args.get("before", 0, type=int)),
        followers=client.followers_page(name, limit=1, count=True).total,
        following=client.following_page(name, limit=1, count=True).total,
        is_followed=is_followed,
    )


@app.get("/@<name>/<int:position>")
def one_post(name: str, position: int) -> ResponseReturnValue:
    post = client.get_post(name, position) or abort(HTTPStatus.NOT_FOUND, "This post was deleted, or never existed.")
    return render_template("one_post.html", post=post)


@app.post("/post")
def post() -> ResponseReturnValue:
    """The form brings an idempotency key, so a double click or a reload stores the post once."""
    user = me()
    earlier = user.timeline_page(limit=1).timeline_cursor  # any new post has a higher position
    is_repeated = user.post(request.form["text"], key=request.form["key"]) <= earlier
    return see("profile", name=my_name(), repeated=1 if is_repeated else None)


@app.post("/delete/<int:position>")
def delete(position: int) -> ResponseReturnValue:
    me().delete_post(position)
    return see("profile", name=my_name(), before=request.args.get("before"))


@app.post("/@<name>/<any(follow, unfollow):action>")
def change_follow(name: str, action: str) -> ResponseReturnValue:
    try:
        (me().follow if action == "follow" else me().unfollow)(name)
    except Refusal as e:
        if e.reason not in (Reason.ALREADY_FOLLOWING, Reason.NOT_FOLLOWING):  # a second click does no harm
            raise
    return see("profile", name=name, before=request.args.get("before"))
