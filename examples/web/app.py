"""A small site on Tiny SNS: sign up, post, follow, and a home page that updates itself. `make web` starts it.

The site stores nothing. A cookie holds the visitor's name and token, and the service checks the token in each call.
So any worker process can answer any request.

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
from typing import NoReturn

from flask import Flask, Response, abort, redirect, render_template, request, stream_with_context, url_for
from flask.typing import ResponseReturnValue

from tinysns.client import BlockingClient, BlockingUser, Reason, Refusal, ReloadNeeded, SnsError, Wait

KEEP_ALIVE_SECONDS = 2.0  # a server notices a closed tab only when it writes to it
COOKIE, COOKIE_SECONDS = "account", 365 * 24 * 3600
TOKEN = re.compile(r"[A-Za-z0-9_-]{1,100}")
NO_ACCESS = (Reason.UNKNOWN_USER, Reason.DENIED, Reason.INVALID)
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
def prepare() -> None:
    client.connect()  # only the first request of a worker waits here. A connection made before the fork would not work
    if request.method == "POST" and request.headers.get("Sec-Fetch-Site", "same-origin") != "same-origin":
        abort(HTTPStatus.FORBIDDEN)  # a form on another site


def my_name() -> str:
    """Return the name that the visitor claims to have; empty before the sign-up."""
    return request.cookies.get(COOKIE, "").partition(":")[0]


def my_token() -> str:
    """Return the token of this browser; empty at its first visit."""
    token = request.cookies.get(COOKIE, "").partition(":")[2]
    return token if TOKEN.fullmatch(token) else ""


def me() -> BlockingUser:
    """Return the visitor. Send one without an account to the sign-up."""
    if not (my_name() and my_token()):
        abort(redirect(url_for("sign_up_form")))
    return client.user(my_name(), token=my_token())


def has_access(name: str, token: str) -> bool:
    """Ask the service. An outage raises SnsError, because the account may exist."""
    try:
        client.user(name, token=token).timeline_page(limit=1)
    except SnsError as e:
        if e.reason not in NO_ACCESS:
            raise
        return False
    return True


def is_account(name: str, token: str) -> bool:
    """Return whether the name is registered with this token. Other names need no token."""
    return bool(name and TOKEN.fullmatch(token)) and has_access(name, token) and not has_access(name, "")


def refuse_second_account(name: str) -> None:
    if name != my_name() and is_account(my_name(), my_token()):
        refuse(f"You are signed in as {my_name()}. For another account, use a private window.", HTTPStatus.CONFLICT)


def refuse(sentence: str, status: HTTPStatus) -> NoReturn:
    abort(Response(render_template("error.html", error=sentence), status))


def with_cookie(page: ResponseReturnValue, name: str, token: str) -> Response:
    response = app.make_response(page)
    response.set_cookie(COOKIE, f"{name}:{token}", COOKIE_SECONDS, httponly=True, samesite="Lax")
    return response


app.jinja_env.globals.update(my_name=my_name, my_token=my_token, random_text=secrets.token_urlsafe)


@app.template_filter()
def time_of(unix_ns: int) -> str:
    return datetime.fromtimestamp(unix_ns / 1e9, UTC).strftime("%d %b %Y, %H:%M UTC")


@app.errorhandler(SnsError)
def show_error(error: SnsError) -> ResponseReturnValue:
    status = STATUSES.get(error.reason, HTTPStatus.SERVICE_UNAVAILABLE)
    is_unanswered = error.reason in (Reason.UNAVAILABLE, Reason.UNKNOWN_OUTCOME)  # an earlier call may have worked
    return render_template("error.html", error=error, is_unanswered=is_unanswered), status


@app.get("/sign-up")
def sign_up_form() -> ResponseReturnValue:
    if is_account(my_name(), my_token()):
        return redirect(url_for("home"))
    page = render_template("sign_up.html")
    return page if my_token() else with_cookie(page, "", secrets.token_urlsafe(32))


@app.post("/sign-up")
def sign_up() -> ResponseReturnValue:
    """A visitor whose answer was lost signs up again, with the same token, and still gets the name."""
    name = request.form["name"]
    token = my_token() or request.form.get("token", "")  # a program without cookies sends its own
    if not TOKEN.fullmatch(token):
        refuse("This browser sent no token. Allow cookies, and start again at Home.", HTTPStatus.BAD_REQUEST)
    refuse_second_account(name)
    if not is_account(name, token):
        client.user(name).register(token, new=True)
    return with_cookie(redirect(url_for("home"), HTTPStatus.SEE_OTHER), name, token)


@app.post("/sign-in")
def sign_in() -> ResponseReturnValue:
    name = request.form["name"]
    token = request.form["token"].strip()
    refuse_second_account(name)
    if not is_account(name, token):
        refuse(f"No account has the name {name} and this token. Check both.", HTTPStatus.FORBIDDEN)
    return with_cookie(redirect(url_for("home"), HTTPStatus.SEE_OTHER), name, token)


@app.get("/")
def home() -> ResponseReturnValue:
    cursor = request.args.get("before", 0, type=int)
    if not is_account(my_name(), my_token()):  # also in a new playground
        return redirect(url_for("sign_up_form"))
    page = me().timeline_page(cursor)
    html = render_template("home.html", page=page, is_live=not cursor, people=client.users_page(limit=50))
    return with_cookie(html, my_name(), my_token())  # for another year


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
    return render_template("one_post.html", post=client.get_post(name, position) or abort(HTTPStatus.NOT_FOUND))


@app.post("/post")
def post() -> ResponseReturnValue:
    """The form brings the key, so a post that is sent twice is stored once."""
    user = me()
    text = request.form["text"]
    key = request.form["key"]
    position = user.post(text, key=key)
    while user.get_post(position) is None:  # the visitor has deleted it, and has gone back to the same form
        position = user.post(text, key=f"{key} after {position}")
    return redirect(url_for("profile", name=my_name()), HTTPStatus.SEE_OTHER)


@app.post("/delete/<int:position>")
def delete(position: int) -> ResponseReturnValue:
    me().delete_post(position)
    return redirect(url_for("profile", name=my_name()), HTTPStatus.SEE_OTHER)


@app.post("/@<name>/<any(follow, unfollow):action>")
def change_follow(name: str, action: str) -> ResponseReturnValue:
    try:
        (me().follow if action == "follow" else me().unfollow)(name)
    except Refusal as e:
        if e.reason not in (Reason.ALREADY_FOLLOWING, Reason.NOT_FOLLOWING):  # a second click does no harm
            raise
    return redirect(url_for("profile", name=name), HTTPStatus.SEE_OTHER)
