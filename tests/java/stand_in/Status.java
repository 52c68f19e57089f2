package site.ycsb;

/** A stand-in; see DB.java. */
public enum Status { OK, NOT_FOUND, BAD_REQUEST, ERROR }
