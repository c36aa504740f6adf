"""A small site on Tiny SNS: sign up, post, follow, and a home page that updates itself. `make web` starts it.

The site stores nothing. A cookie holds the visitor's name and token, and the service checks the token in each call.
So any worker process can answer any request.
"""

import json
import secrets
from collections.abc import Iterator
from datetime import UTC, datetime
from http import HTTPStatus

from flask import Flask, Response, abort, redirect, render_template, request, stream_with_context, url_for
from flask.typing import ResponseReturnValue

from tinysns.client import BlockingClient, BlockingUser, Reason, Refusal, SnsError

KEEP_ALIVE_SECONDS = 2.0  # a server notices a closed tab only when it writes to it
COOKIE, COOKIE_SECONDS = "account", 365 * 24 * 3600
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
client = BlockingClient()  # it finds the playground, or uses SNS_ROUTERS and SNS_CA. All threads share it


@app.before_request
def prepare() -> None:
    client.connect()  # only the first request of a worker waits here. A connection made before the fork would not work
    if request.method == "POST" and request.headers.get("Sec-Fetch-Site", "same-origin") != "same-origin":
        abort(HTTPStatus.FORBIDDEN)  # a form on another site


def my_name() -> str:
    """Return the name that the visitor claims to have; empty before the sign-up."""
    return request.cookies.get(COOKIE, "").partition(":")[0]


def me() -> BlockingUser:
    """Return the visitor. Send one without an account to the sign-up."""
    name, _, token = request.cookies.get(COOKIE, "").partition(":")
    try:
        if name and token:
            return client.user(name, token=token)
    except ValueError:  # no token has such characters
        pass
    abort(redirect(url_for("sign_up_form")))


app.jinja_env.globals.update(my_name=my_name, random_text=secrets.token_urlsafe)


@app.template_filter()
def time_of(unix_ns: int) -> str:
    return datetime.fromtimestamp(unix_ns / 1e9, UTC).strftime("%d %b %Y, %H:%M UTC")


@app.errorhandler(SnsError)
def show_error(error: SnsError) -> ResponseReturnValue:
    return render_template("error.html", error=error), STATUSES.get(error.reason, HTTPStatus.SERVICE_UNAVAILABLE)


@app.get("/sign-up")
def sign_up_form() -> ResponseReturnValue:
    return render_template("sign_up.html")


@app.post("/sign-up")
def sign_up() -> ResponseReturnValue:
    """The form brings the token, so a visitor who sends it again after a timeout still gets the name."""
    name, token = request.form["name"], request.form["token"]
    try:
        client.user(name).register(token, new=True)
    except ValueError:
        abort(HTTPStatus.BAD_REQUEST)
    response = redirect(url_for("home"), HTTPStatus.SEE_OTHER)
    response.set_cookie(COOKIE, f"{name}:{token}", COOKIE_SECONDS, httponly=True, samesite="Lax")
    return response


@app.get("/")
def home() -> ResponseReturnValue:
    cursor = request.args.get("before", 0, type=int)
    page = me().timeline_page(cursor)
    return render_template("home.html", page=page, is_live=not cursor, people=client.users_page(limit=50))


@app.get("/events")
def events() -> ResponseReturnValue:
    """Send new and deleted posts as server-sent events. After a break, the browser sends the id of the last one."""
    cursor = request.headers.get("Last-Event-ID", type=int) or request.args.get("after", 0, type=int)
    timeline = me().timeline(cursor, deletions=True).open()

    def each_event() -> Iterator[str]:
        with timeline:
            yield "retry: 1000\n\n"
            while True:
                if (post := timeline.get(KEEP_ALIVE_SECONDS)) is None:
                    yield ": still here\n\n"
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
    me().post(request.form["text"], key=request.form["key"])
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
